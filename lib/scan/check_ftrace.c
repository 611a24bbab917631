/* A function that calls ftrace looks innocent: only its list of handlers tells who is behind it. */
#include "lib/scan/changes.h"
#include "lib/scan/checks.h"

enum {
    HASH_BITS_MAX = 16,
    NAMED_COUNT_MAX = 8, /* functions for each of the kernel's own handlers */
};

/* The entries of a struct ftrace_hash, whose link is their first member. */
struct hash_walk {
    uint64_t bucket, buckets_end;
    struct walk walk;
};

static struct hash_walk hash_walk(struct look *look, uint64_t hash)
{
    uint64_t bits = hash ? look_field(look, hash, MEMBER_ftrace_hash_size_bits) : 0;
    uint64_t buckets = hash ? look_field(look, hash, MEMBER_ftrace_hash_buckets) : 0;

    look->is_broken |= bits > HASH_BITS_MAX;
    return (struct hash_walk){
        buckets, buckets && !look->is_broken ? buckets + (sizeof(uint64_t) << bits) : buckets,
        walk_hlist(look, buckets)};
}

static bool hash_next(struct hash_walk *hash)
{
    while (hash->bucket != hash->buckets_end && !look_has_failed(hash->walk.look)) {
        if (walk_next(&hash->walk)) {
            return true;
        }
        hash->bucket += sizeof(uint64_t);
        hash->walk = walk_hlist(hash->walk.look, hash->bucket);
    }
    return false;
}

bool check_ftrace_is_direct(struct look *look, uint64_t site, uint64_t target)
{
    if (!look_has_symbol(look, SYMBOL_direct_functions)) {
        return false;
    }
    for (struct hash_walk hash =
             hash_walk(look, look_u64(look, look_symbol(look, SYMBOL_direct_functions)));
         hash_next(&hash);) {
        if (look_field(look, hash.walk.at, MEMBER_ftrace_func_entry_ip) == site) {
            return look_field(look, hash.walk.at, MEMBER_ftrace_func_entry_direct) == target;
        }
    }
    return false;
}

static void judge_function(struct look *look, uint64_t function, uint64_t handler, bool redirects)
{
    struct look_name name =
        function ? look_name_of(look, function) : (struct look_name){"all functions"};
    struct look_name target = look_name_of(look, handler);
    const char *call = changes_system_call_of(name.text);

    if (look_is_text(look, handler) || !look->knows_owners) {
        look_list(look, FOUND_TRACED, "%s -> %s", name.text, target.text);
    } else if (!owners_find(look->owners, handler)) {
        look_suspect(look, FOUND_UNOWNED_CODE, SUSPICION_FIRM, handler, "called by ftrace at %s",
                     name.text);
    } else if (redirects && call) {
        /* That is no tracing any more. Live patches and BPF have handlers of the kernel's own. */
        look_suspect(look, FOUND_SYSCALL_HOOKED, SUSPICION_FIRM, function, "%s -> %s, by ftrace",
                     call, target.text);
    } else {
        look_list(look, FOUND_FTRACE_HOOK, "%s -> %s", name.text, target.text);
    }
}

static void judge(struct look *look, uint64_t ops, uint64_t handler)
{
    bool redirects =
        look_field(look, ops, MEMBER_ftrace_ops_flags) & look->place.facts->ftrace_modifies_ip;
    uint64_t hashes = look_field(look, ops, MEMBER_ftrace_ops_func_hash);
    uint64_t filter = hashes ? look_field(look, hashes, MEMBER_ftrace_ops_hash_filter_hash) : 0;
    bool needs_all = redirects && !look_is_text(look, handler);
    unsigned count = 0;

    for (struct hash_walk hash = hash_walk(look, filter);
         (needs_all || count < NAMED_COUNT_MAX) && hash_next(&hash); count++) {
        judge_function(look, look_field(look, hash.walk.at, MEMBER_ftrace_func_entry_ip), handler,
                       redirects);
    }
    if (count == 0) {
        judge_function(look, 0, handler, redirects);
    }
}

void check_ftrace(struct look *look)
{
    uint64_t head, end;

    if (!look_has_symbol(look, SYMBOL_ftrace_caller)) {
        return;
    }
    head = look_symbol(look, SYMBOL_ftrace_ops_list);
    end = look_symbol(look, SYMBOL_ftrace_list_end);
    for (struct walk walk = walk_chain(look, head, look_member(look, MEMBER_ftrace_ops_next), end);
         walk_next(&walk);) {
        uint64_t handler = look_field(look, walk.at, MEMBER_ftrace_ops_func);
        uint64_t behind = look_field(look, walk.at, MEMBER_ftrace_ops_saved_func);

        /* A filter by process stands before the real handler. kprobes have their own table. */
        if (behind && look_is_text(look, handler) && !look_is_text(look, behind)) {
            handler = behind;
        }
        if (!look_is_symbol(look, handler, SYMBOL_kprobe_ftrace_handler)) {
            judge(look, walk.at, handler);
        }
    }
    /* A trampoline goes on calling its handler when that is taken out of the list above. */
    for (struct walk walk = walk_list(look, look_symbol(look, SYMBOL_ftrace_ops_trampoline_list));
         walk_next(&walk);) {
        uint64_t ops = walk.at - look_member(look, MEMBER_ftrace_ops_list);
        uint64_t handler = look_field(look, ops, MEMBER_ftrace_ops_func);

        if (!look_is_text(look, handler)) {
            judge(look, ops, handler);
        }
    }
}
