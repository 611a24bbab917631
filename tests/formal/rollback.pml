/*
 * Three closed members whose operator puts old copies of their drives back (docs/internals/member-state.md).
 *
 * Claim: a leader serves only if its log has each entry that an earlier leader confirmed, or a later entry which says
 * that a rollback is suspected.
 *
 * A log is a set of bits, three for each term, so the more recent of two logs is the greater number. Terms and votes
 * are never rolled back, because the TPM's counter is raised for them. Membership does not change, and messages are not
 * delayed. A member that is off or cut off simply takes no step.
 *
 * The environment variable WITHOUT names a rule to leave out, so that one verifier serves all variants.
 */
#define TERMS 3

#define CRASH 1      /* A start without a stop mark is not intact. */
#define LOG_END 2    /* The stop mark covers the end of the log. */
#define VOID_MARK 3  /* A start outdates the stop mark. */
#define TRUNCATION 4 /* A member that removes entries is no longer intact. */
#define CATCH_UP 5   /* It is intact again only when it has a leader's whole log, */
#define SERVING 6    /* and only if that leader serves. */
#define MATCH 7      /* A follower counts only when it has an entry of the leader's term. */
#define MAJORITY 8   /* An intact leader is not enough. */
#define rule(name) (without != name)

#define FIRST(t) (1 << 3 * (t - 1))
#define SUSPICION(t) (2 * FIRST(t))
#define CHANGE(t) (4 * FIRST(t))
#define SUSPICIONS (SUSPICION(1) | SUSPICION(2) | SUSPICION(3))

#define FOLLOWS 0
#define ELECTED 1
#define CHECKS 2 /* The first entry of its term is committed. */
#define SERVES 3

byte without, last_term, term[3], role[3];
short entries[3];
short anchored[3]; /* The oldest copy that the TPM's counter still accepts. */
short marked[3];   /* The log for which the operator has a valid stop mark, or 0. */
short confirmed;
bool intact[3] = true;

#define lost(m) (confirmed & (FIRST(term[m]) - 1) & ~entries[m])
#define counts(m, f) (intact[f] && (!rule(MATCH) || term[f] == term[m] && entries[f] & FIRST(term[m])))

inline serve(m) {
    role[m] = SERVES;
    intact[m] = true;
    assert(lost(m) == 0 || (entries[m] & SUSPICIONS) > lost(m))
}

inline start(m, found, is_intact) {
    entries[m] = found;
    anchored[m] = entries[m];
    intact[m] = is_intact;
    role[m] = FOLLOWS;
    marked[m] = (rule(VOID_MARK) -> 0 : marked[m])
}

proctype member(byte m) {
end:
    do
    :: d_step { role[m] == SERVES && term[m] < TERMS -> entries[m] = entries[m] | CHANGE(term[m]) }
    /* A leader may lose patience at any time. */
    :: d_step { role[m] == CHECKS -> entries[m] = entries[m] | SUSPICION(term[m]) }
    :: d_step {
           role[m] == CHECKS &&
           intact[m] + counts(m, (m + 1) % 3) + counts(m, (m + 2) % 3) >= (rule(MAJORITY) -> 2 : 1) ->
           serve(m)
       }
    /* A power cut, without and with a rollback. */
    :: d_step { start(m, entries[m], false) }
    :: d_step { start(m, anchored[m], !rule(CRASH)) }
    /* A clean restart, and a start from the copy of an earlier clean stop. */
    :: d_step { intact[m] -> marked[m] = (rule(LOG_END) -> entries[m] : anchored[m]); start(m, marked[m], true) }
    :: d_step { marked[m] >= anchored[m] && marked[m] != 0 -> start(m, marked[m], true) }
    od
}

/* What member m does together with member f. The two are a majority. */
proctype pair(byte m; byte f) {
end:
    do
    :: d_step {
           last_term < TERMS && entries[m] >= entries[f] && (last_term > 0 || m == 0 && f == 1) ->
           last_term++;
           term[m] = last_term;
           term[f] = last_term;
           role[m] = ELECTED;
           role[f] = FOLLOWS;
           entries[m] = entries[m] | FIRST(last_term);
           anchored[m] = entries[m];
           anchored[f] = entries[f]
       }
    :: d_step {
           role[m] != FOLLOWS && term[f] <= term[m] ->
           term[f] = term[m];
           role[f] = FOLLOWS;
           intact[f] = intact[f] && (!rule(TRUNCATION) || (entries[f] & ~entries[m]) == 0);
           anchored[f] = (entries[f] & FIRST(term[m]) -> anchored[f] : entries[m]);
           entries[f] = entries[m];
           confirmed = confirmed | entries[m] & CHANGE(term[m]);
           if
           :: role[m] == ELECTED -> role[m] = CHECKS
           :: role[m] == CHECKS && entries[m] & SUSPICION(term[m]) -> serve(m)
           :: else
           fi
       }
    :: d_step {
           role[m] >= (rule(SERVING) -> SERVES : ELECTED) && term[f] == term[m] &&
           (entries[f] == entries[m] || !rule(CATCH_UP)) ->
           intact[f] = true
       }
    od
}

init {
    c_code { now.without = atoi(getenv("WITHOUT")); };
    atomic {
        run member(0); run member(1); run member(2);
        run pair(0, 1); run pair(0, 2); run pair(1, 0); run pair(1, 2); run pair(2, 0); run pair(2, 1)
    }
}
