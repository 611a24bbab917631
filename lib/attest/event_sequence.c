#include "lib/attest/event_sequence.h"

#include "lib/attest/event_description.h"
#include "lib/base/text.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* For refusals. */
struct step_digests {
    char text[FINDING_VALUE_SIZE];
};

void event_sequence_free(struct event_sequence *sequence)
{
    for (size_t i = 0; i < sequence->step_count; i++) {
        free(sequence->steps[i].digests);
    }
    free(sequence->steps);
    *sequence = (struct event_sequence){0};
}

enum status event_sequence_add(struct event_sequence *sequence, uint32_t pcr, uint32_t type,
                               enum event_role role, const char *name, struct event_step **ret_step)
{
    struct event_step *steps, *step;

    if (pcr >= PCR_COUNT) {
        return STATUS_MALFORMED;
    }
    if (sequence->step_count >= EVENT_STEP_COUNT_MAX) {
        return STATUS_TOO_LARGE;
    }
    steps = reallocarray(sequence->steps, sequence->step_count + 1, sizeof *steps);
    if (!steps) {
        return STATUS_NO_MEMORY;
    }
    sequence->steps = steps;
    step = &steps[sequence->step_count++];
    *step = (struct event_step){.pcr = pcr, .type = type, .role = role};
    (void)snprintf(step->name, sizeof step->name, "%s", name);
    sequence->covered |= 1u << pcr;
    if (ret_step) {
        *ret_step = step;
    }
    return STATUS_OK;
}

enum status event_step_allow(struct event_step *step, const struct digest *digest)
{
    struct digest *digests;

    if (step->digest_count >= EVENT_STEP_DIGEST_COUNT_MAX) {
        return STATUS_TOO_LARGE;
    }
    digests = reallocarray(step->digests, step->digest_count + 1, sizeof *digests);
    if (!digests) {
        return STATUS_NO_MEMORY;
    }
    digests[step->digest_count++] = *digest;
    step->digests = digests;
    return STATUS_OK;
}

enum status event_sequence_check_roles(const struct event_sequence *sequence,
                                       struct refusal *refusal)
{
    bool has[EVENT_ROLE_COUNT] = {
        [EVENT_ROLE_NONE] = true,
        [EVENT_ROLE_INITRD] = sequence->has_no_initrd && (sequence->covered >> PCR_INITRD & 1),
    };

    for (size_t i = 0; i < sequence->step_count; i++) {
        if (!sequence->steps[i].optional) {
            has[sequence->steps[i].role] = true;
        }
    }
    for (unsigned role = 0; role < EVENT_ROLE_COUNT; role++) {
        if (!has[role]) {
            const char *name = event_role_name((enum event_role)role);

            return refuse_about(refusal, REFUSAL_POLICY_MISSING,
                                (struct finding_texts){"the policy", name, "nothing"},
                                "the policy does not insist on an event for the %s", name);
        }
    }
    return STATUS_OK;
}

static bool step_accepts(const struct event_step *step, const struct digest *digest)
{
    for (size_t i = 0; i < step->digest_count; i++) {
        if (digest_equal(&step->digests[i], digest)) {
            return true;
        }
    }
    return false;
}

/* The next step of the PCR from `from` on; step_count when there is none. */
static size_t step_next(const struct event_sequence *sequence, size_t from, uint32_t pcr)
{
    while (from < sequence->step_count && sequence->steps[from].pcr != pcr) {
        from++;
    }
    return from;
}

/* The digests of a step, for people; NULL: there is none. */
static struct step_digests digests_of(const struct event_step *step)
{
    size_t count = step ? step->digest_count : 0;
    struct hex_digest first = hex_digest(count ? &step->digests[0] : NULL);
    struct step_digests digests;

    if (count > 1) {
        (void)snprintf(digests.text, sizeof digests.text, "%s or %zu others", first.text,
                       count - 1);
    } else {
        (void)snprintf(digests.text, sizeof digests.text, "%s", first.text);
    }
    return digests;
}

/* How far the events of one PCR have been compared. */
struct place {
    size_t step;           /* from which on the next one is looked for */
    struct event previous; /* the last one; all zeroes: none */
};

/* What it is, and what should have been there, if that is one thing that people know. */
static struct event_subject subject_of(const struct event *event, const struct event *previous,
                                       const struct event_step *expected)
{
    struct event_subject subject = event_subject(event, previous);
    size_t used = strlen(subject.text);

    if (expected && expected->role != EVENT_ROLE_NONE) {
        (void)snprintf(subject.text + used, sizeof subject.text - used, ", in place of the %s",
                       event_role_name(expected->role));
    }
    return subject;
}

static enum status unexpected(const struct event *event, const struct event *previous,
                              const struct event_step *expected, struct refusal *refusal)
{
    struct event_subject subject = subject_of(event, previous, expected);
    struct step_digests wanted = digests_of(expected);
    struct hex_digest seen = hex_digest(&event->digest);
    char shown[FINDING_VALUE_SIZE];

    /* To allow its digest where another kind of event belongs would be a grave mistake. */
    (void)snprintf(shown, sizeof shown, "%s%s", seen.text,
                   expected && expected->type != event->type ? ", another kind of event" : "");
    return refuse_about(refusal, REFUSAL_EVENT_UNEXPECTED,
                        (struct finding_texts){subject.text, wanted.text, shown},
                        "%s: digest %s, but the policy expects: %s", subject.text, seen.text,
                        expected ? expected->name : "no further event");
}

/* Moves past the step that is this event. */
static enum status event_match(const struct event_sequence *sequence, const struct event *event,
                               struct place *place, struct refusal *refusal)
{
    size_t at = step_next(sequence, place->step, event->pcr);

    while (at < sequence->step_count && !step_accepts(&sequence->steps[at], &event->digest)) {
        if (!sequence->steps[at].optional) {
            return unexpected(event, &place->previous, &sequence->steps[at], refusal);
        }
        at = step_next(sequence, at + 1, event->pcr);
    }
    if (at >= sequence->step_count) {
        return unexpected(event, &place->previous, NULL, refusal);
    }
    *place = (struct place){at + 1, *event};
    return STATUS_OK;
}

static enum status remainder_check(const struct event_sequence *sequence, uint32_t pcrs,
                                   const struct place *places, struct refusal *refusal)
{
    for (size_t i = 0; i < sequence->step_count; i++) {
        const struct event_step *step = &sequence->steps[i];

        if ((pcrs >> step->pcr & 1) && i >= places[step->pcr].step && !step->optional) {
            struct step_digests wanted = digests_of(step);
            char subject[FINDING_SUBJECT_SIZE];

            (void)snprintf(subject, sizeof subject, "PCR %u, %s", step->pcr, step->name);
            return refuse_about(refusal, REFUSAL_EVENT_MISSING,
                                (struct finding_texts){subject, wanted.text, "nothing"}, "%s (%s)",
                                subject, wanted.text);
        }
    }
    return STATUS_OK;
}

enum status event_sequence_check_pcrs(const struct event_sequence *sequence, uint32_t pcrs,
                                      struct view view, struct refusal *refusal)
{
    struct place places[PCR_COUNT] = {0};
    struct event_log log;
    struct event event;
    enum status status;

    TRY(event_log_open(view, &log, refusal));
    while ((status = event_log_next(&log, &event, refusal)) == STATUS_OK) {
        if (event.type != EVENT_NO_ACTION && (pcrs >> event.pcr & 1)) {
            TRY(event_match(sequence, &event, &places[event.pcr], refusal));
        }
    }
    return status == STATUS_NOT_FOUND ? remainder_check(sequence, pcrs, places, refusal) : status;
}

enum status event_sequence_check(const struct event_sequence *sequence, struct view log,
                                 struct refusal *refusal)
{
    TRY(event_sequence_check_roles(sequence, refusal));
    return event_sequence_check_pcrs(sequence, sequence->covered, log, refusal);
}
