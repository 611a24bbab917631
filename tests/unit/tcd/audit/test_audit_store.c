/* The audit store on real files: crashes, snapshots, forks and edits. */
#include "lib/base/text.h"
#include "tcd/audit/audit_budget.h"
#include "tcd/audit/audit_tail.h"
#include "tests/unit/tcd/audit/store_fixture.h"

#include <pthread.h>
#include <signal.h>
#include <sys/resource.h>

static struct hex_short text_of(const char *history, uint64_t index)
{
    const struct digest digest =
        sha256_two(view_string(history), (struct view){(const uint8_t *)&index, sizeof index});

    return hex_short(digest_view(&digest));
}

/* As the registry computes it, without any code of the store. */
static struct merkle_frontier frontier_of(uint64_t size)
{
    struct merkle_frontier frontier = {0};

    while (frontier.size < size) {
        const struct hex_short text = text_of("true", frontier.size);
        const struct digest hash = merkle_leaf_hash(view_string(text.text));

        merkle_append(&frontier, &hash);
    }
    return frontier;
}

static void append_until(const struct stored *stored, const char *history, uint64_t size)
{
    for (uint64_t i = audit_store_tree(stored->store).size; i < size; i++) {
        const struct hex_short text = text_of(history, i);

        assert_ok(audit_store_append(stored->store, view_string(text.text),
                                     merkle_leaf_hash(view_string(text.text))));
    }
}

static void grow(const struct stored *stored, const char *history, uint64_t size)
{
    append_until(stored, history, size);
    assert_ok(audit_store_flush(stored->store));
}

static void restart_at(struct stored *stored, uint64_t size)
{
    const struct merkle_frontier frontier = frontier_of(size);

    audit_store_free(stored->store);
    assert_ok(audit_store_open(stored->path, &stored->store));
    assert_ok(audit_store_restore(stored->store, &frontier));
}

/* Reads in steps of `width`, and returns how many entries there are. All must be the true ones. */
static uint64_t count_readable(const struct stored *stored, uint64_t width)
{
    const struct audit_tree tree = audit_store_tree(stored->store);
    uint64_t count = 0;

    for (uint64_t next = 0; next < tree.size;) {
        const uint64_t end = next + width < tree.size ? next + width : tree.size;
        OWN(bytes) struct bytes bytes = {0};
        struct audit_slice slice;

        if (audit_store_read(stored->store, &tree, next, end, &bytes, &next) != STATUS_OK) {
            continue;
        }
        assert_ok(audit_slice_parse(bytes_view(&bytes), &slice));
        for (size_t i = 0; i < slice.count; i++, count++) {
            const struct hex_short text = text_of("true", slice.first + i);

            assert_true(view_equal(slice.entries[i], view_string(text.text)));
        }
    }
    return count;
}

static enum status copy(const struct stored *from, const struct stored *to, uint64_t first,
                        uint64_t end)
{
    const struct audit_tree tree = audit_store_tree(to->store);
    OWN(bytes) struct bytes bytes = stored_slice(from, first, end);
    struct audit_slice slice;

    assert_ok(audit_slice_parse(bytes_view(&bytes), &slice));
    return audit_store_put(to->store, &tree, &slice);
}

static off_t size_of(const struct stored *stored, const char *name)
{
    struct stat info;

    assert_int_equal(fstatat(stored->directory, name, &info, 0), 0);
    return info.st_size;
}

static void flip(const struct stored *stored, const char *name, off_t offset)
{
    OWN(fd) int fd = fd_open_regular(stored->directory, name, O_RDWR);
    uint8_t byte = 0;

    assert_int_equal(pread(fd, &byte, 1, offset), 1);
    byte ^= 0x41;
    assert_int_equal(pwrite(fd, &byte, 1, offset), 1);
}

static enum status copy_hashes(const struct stored *from, const struct stored *to, uint64_t end)
{
    const struct audit_tree theirs = audit_store_tree(from->store),
                            ours = audit_store_tree(to->store);
    OWN(bytes) struct bytes bytes = {0};
    struct audit_slice slice;

    TRY(audit_store_read_hashes(from->store, &theirs, 0, end, &bytes, &end));
    assert_ok(audit_slice_parse(bytes_view(&bytes), &slice));
    slice.has_only_hashes = true;
    return audit_store_put(to->store, &ours, &slice);
}

TEST(a_damaged_location_never_makes_pruning_erase_an_entry_that_stays)
{
    OWN(stored) struct stored stored = stored_new();

    grow(&stored, "true", 100);
    flip(&stored, "tree", 5);
    audit_store_prune(stored.store, 1);
    assert_ok(copy_hashes(&stored, &stored, 100));
    assert_int_equal(count_readable(&stored, 7), 99);
}

TEST(a_new_member_proves_every_earlier_head_without_storing_a_pruned_entry)
{
    OWN(stored) struct stored old = stored_new(), forked = stored_new(), joined = stored_new();
    struct audit_tree tree;

    grow(&old, "true", 100);
    grow(&forked, "false", 100);
    restart_at(&joined, 100);
    audit_store_prune(joined.store, 77);
    assert_int_equal(copy_hashes(&joined, &old, 77), STATUS_NOT_FOUND);
    assert_int_equal(copy_hashes(&forked, &joined, 77), STATUS_UNTRUSTED);
    assert_ok(copy_hashes(&old, &joined, 77));
    for (uint64_t size = 1; size <= 77; size++) {
        assert_ok(audit_store_tree_at(joined.store, size, &tree));
    }
    assert_ok(copy(&old, &joined, 0, 100));
    assert_int_equal(size_of(&joined, "entries"), size_of(&old, "entries") / 100 * 23);
}

TEST(a_tail_has_the_newest_entries_and_connects_nearly_all_of_any_older_export)
{
    enum { SIZE = 4 * AUDIT_TAIL_ENTRY_COUNT }; /* The frontier is then a single hash. */
    OWN(stored) struct stored old = stored_new(), recovered = stored_new();
    OWN(writer) struct writer tail = writer_new(AUDIT_TAIL_SIZE_MAX);
    const struct merkle_frontier frontier = frontier_of(SIZE), other = frontier_of(5);
    struct audit_tree tree;
    uint64_t provable = 0;

    grow(&old, "true", SIZE);
    audit_tail_write(old.store, &tail);
    assert_int_equal(
        audit_tail_restore((struct view){tail.data, tail.size}, &other, recovered.path),
        STATUS_UNTRUSTED);
    assert_ok(audit_tail_restore((struct view){tail.data, tail.size}, &frontier, recovered.path));
    restart_at(&recovered, SIZE);
    assert_int_equal(count_readable(&recovered, 256), AUDIT_TAIL_ENTRY_COUNT);
    for (uint64_t size = 1; size <= SIZE; size++) {
        if (audit_store_tree_at(recovered.store, size, &tree) == STATUS_OK) {
            provable = size;
        }
        assert_true(size - provable <= (SIZE - size) / 16);
    }
}

TEST(a_slice_of_another_history_is_not_stored)
{
    OWN(stored) struct stored own = stored_new();
    OWN(stored) struct stored other = stored_new();

    restart_at(&own, 9);
    grow(&other, "true", 8);
    assert_status(copy(&other, &own, 0, 8), STATUS_UNTRUSTED);
    grow(&other, "false", 9);
    assert_status(copy(&other, &own, 0, 8), STATUS_UNTRUSTED);
    assert_int_equal(size_of(&own, "entries"), 0);
}

TEST(no_changed_byte_of_the_files_is_served_and_each_can_be_repaired)
{
    enum { SIZE = 11 };
    static const char *const names[] = {"entries", "tree"};
    OWN(stored) struct stored own = stored_new();
    OWN(stored) struct stored other = stored_new();

    grow(&own, "true", SIZE);
    grow(&other, "true", SIZE);
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        for (off_t offset = 0; offset < size_of(&other, names[i]); offset++) {
            flip(&own, names[i], offset);
            (void)count_readable(&own, 1);
            assert_true(count_readable(&own, SIZE) >= SIZE - 1);
            assert_ok(copy(&other, &own, 0, SIZE));
            assert_int_equal(count_readable(&own, 1), SIZE);
        }
    }
}

TEST(a_link_in_place_of_a_file_is_not_followed)
{
    OWN(stored) struct stored own = stored_new();
    struct audit_store *second;

    assert_int_equal(unlinkat(own.directory, "tree", 0), 0);
    assert_int_equal(symlinkat("entries", own.directory, "tree"), 0);
    assert_status(audit_store_open(own.path, &second), STATUS_IO);
}

TEST(every_slice_leads_to_the_registrys_roots)
{
    OWN(stored) struct stored own = stored_new();

    for (uint64_t size = 1; size <= 34; size++) {
        const struct merkle_frontier frontier = frontier_of(size);
        const struct digest root = merkle_root(&frontier);

        grow(&own, "true", size);
        for (uint64_t first = 0; first <= size; first++) {
            const struct merkle_frontier prefix = frontier_of(first);
            const struct digest prefix_root = merkle_root(&prefix);
            struct audit_tree tree;

            assert_ok(audit_store_tree_at(own.store, first, &tree));
            assert_true(digest_equal(&tree.root, &prefix_root));
            for (uint64_t end = first; end <= size; end++) {
                OWN(bytes) struct bytes bytes = stored_slice(&own, first, end);
                struct audit_slice slice;

                assert_ok(audit_slice_parse(bytes_view(&bytes), &slice));
                assert_true(audit_slice_holds(&slice, size, &root));
            }
        }
    }
}

TEST(a_replay_restores_whatever_a_power_cut_took_from_either_file)
{
    OWN(stored) struct stored own = stored_new();
    OWN(fd) int entries = fd_open_regular(own.directory, "entries", O_RDWR);
    OWN(fd) int tree = fd_open_regular(own.directory, "tree", O_RDWR);
    off_t synced_entries, synced_tree;

    grow(&own, "true", 5);
    synced_entries = size_of(&own, "entries");
    synced_tree = size_of(&own, "tree");
    for (off_t cut = 0; cut < 36; cut++) {
        assert_int_equal(ftruncate(entries, synced_entries + cut % 6 * 13), 0);
        assert_int_equal(ftruncate(tree, synced_tree + cut / 6 * 59), 0);
        restart_at(&own, 5);
        grow(&own, "true", 9);
        assert_int_equal(count_readable(&own, 1), 9);
    }
}

TEST(a_replay_stores_nothing_twice_and_overwrites_an_abandoned_fork)
{
    OWN(stored) struct stored own = stored_new();
    off_t size;

    grow(&own, "true", 20);
    grow(&own, "false", 50);
    size = size_of(&own, "entries");
    restart_at(&own, 3);
    grow(&own, "true", 20);
    assert_int_equal(size_of(&own, "entries"), size);
    restart_at(&own, 27);
    grow(&own, "true", 40);
    assert_int_equal(count_readable(&own, 1), 16 + 13);
}

TEST(entries_after_a_foreign_snapshot_are_proved_at_once_and_the_hole_is_filled_later)
{
    OWN(stored) struct stored own = stored_new();
    OWN(stored) struct stored other = stored_new();

    grow(&other, "true", 2100);
    grow(&own, "true", 77);
    restart_at(&own, 2077);
    grow(&own, "true", 2100);
    assert_int_equal(count_readable(&own, 2100), 23);
    for (uint64_t first = 77; first < 2077; first += 250) {
        assert_ok(copy(&other, &own, first, first + 250));
    }
    assert_int_equal(count_readable(&own, 1), 2100);
}

static void *write_back(void *store)
{
    audit_store_write_back(store);
    return NULL;
}

TEST(entries_can_be_appended_and_read_while_another_thread_writes)
{
    OWN(stored) struct stored own = stored_new();

    for (uint64_t size = 10; size <= 500; size += 10) {
        pthread_t thread;

        append_until(&own, "true", size - 3);
        audit_store_hand_over(own.store);
        assert_int_equal(pthread_create(&thread, NULL, write_back, own.store), 0);
        append_until(&own, "true", size);
        assert_int_equal(count_readable(&own, size), size);
        assert_int_equal(pthread_join(thread, NULL), 0);
    }
}

/* Returns the former limit. */
static struct rlimit file_size_limit(rlim_t size)
{
    struct rlimit limit = {0};

    assert_true(signal(SIGXFSZ, SIG_IGN) != SIG_ERR && getrlimit(RLIMIT_FSIZE, &limit) == 0);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &(struct rlimit){size, limit.rlim_max}), 0);
    return limit;
}

TEST(a_flush_reports_and_later_completes_a_writeback_that_failed)
{
    OWN(stored) struct stored own = stored_new();
    struct rlimit limit;
    enum status status;

    append_until(&own, "true", 20);
    audit_store_hand_over(own.store);
    limit = file_size_limit(100);
    audit_store_write_back(own.store);
    status = audit_store_flush(own.store);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &limit), 0);
    assert_status(status, STATUS_IO);
    append_until(&own, "true", 30);
    audit_store_hand_over(own.store);
    assert_int_equal(count_readable(&own, 1), 30);
}

TEST(records_that_could_not_be_written_never_overwrite_a_restored_frontier)
{
    OWN(stored) struct stored own = stored_new();
    const struct merkle_frontier frontier = frontier_of(4);
    struct rlimit limit;
    enum status status;

    append_until(&own, "false", 20);
    audit_store_hand_over(own.store);
    /* The frontier fits, but the records do not. */
    limit = file_size_limit(1000);
    status = audit_store_restore(own.store, &frontier);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &limit), 0);
    assert_status(status, STATUS_IO);
    grow(&own, "true", 8);
    assert_int_equal(count_readable(&own, 1), 4);
}

TEST(the_largest_entries_come_in_shorter_slices)
{
    static const uint8_t large[AUDIT_ENTRY_SIZE_MAX];
    OWN(stored) struct stored own = stored_new();
    OWN(bytes) struct bytes slice = {0};
    struct audit_tree tree;
    uint64_t next = 0;

    for (unsigned i = 0; i < 20; i++) {
        assert_ok(audit_store_append(own.store, VIEW_OF_ARRAY(large),
                                     merkle_leaf_hash(VIEW_OF_ARRAY(large))));
    }
    tree = audit_store_tree(own.store);
    assert_ok(audit_store_read(own.store, &tree, 0, 20, &slice, &next));
    assert_int_equal(next, AUDIT_SLICE_ENTRIES_SIZE_MAX / sizeof large);
}

TEST(a_user_who_floods_the_log_blocks_nobody_else_and_only_for_the_day)
{
    enum { NOW_S = 1780000000, TOMORROW_S = NOW_S + 24 * 3600 };
    const struct digest mallory = {{1}}, carol = {{2}};
    struct audit_budget budget = {0};
    struct refusal refusal;

    audit_budget_spend(&budget, &mallory, (AUDIT_DAILY_MIB_MAX << 20) - 1, NOW_S);
    assert_ok(audit_budget_check(&budget, &mallory, NOW_S, false, NULL));
    audit_budget_spend(&budget, &mallory, 1, NOW_S);
    assert_refused(audit_budget_check(&budget, &mallory, NOW_S, false, &refusal), refusal,
                   REFUSAL_LIMIT);
    assert_ok(audit_budget_check(&budget, &mallory, NOW_S, true, NULL));
    audit_budget_spend(&budget, &mallory, AUDIT_RESERVE_MIB << 20, NOW_S);
    assert_refused(audit_budget_check(&budget, &mallory, NOW_S, true, &refusal), refusal,
                   REFUSAL_LIMIT);
    assert_ok(audit_budget_check(&budget, &carol, NOW_S, false, NULL));
    assert_ok(audit_budget_check(&budget, &mallory, TOMORROW_S, false, NULL));
    audit_budget_spend(&budget, &mallory, 1, TOMORROW_S);
    assert_ok(audit_budget_check(&budget, &mallory, TOMORROW_S, false, NULL));
    audit_budget_free(&budget);
}
