/*
 * Fills an audit store, and measures appends, proofs and memory.
 *
 *     bench/audit [ENTRIES [DIRECTORY]]      default: 10,000,000 in /var/tmp, which takes 5 GB
 *
 * The baseline of an append is the hashing that the registry does for the same entry. The baseline
 * of a proof is its verification by a client. Proofs are of random entries, and include the
 * member's own verification. "cold" proofs begin right after the files were dropped from the page
 * cache.
 */
#include "bench/meter.h"
#include "lib/base/descriptor.h"
#include "lib/base/fields.h"
#include "lib/crypto/entropy.h"
#include "tcd/audit/audit_store.h"

#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/resource.h>

enum {
    ENTRY_SIZE = 420,           /* Typical of an entry about a VM. */
    SNAPSHOT_INTERVAL = 100000, /* About as many entries as lie between two snapshots. */
    PROOF_COUNT = 2000,
};

static void must(enum status status, const char *what)
{
    if (status != STATUS_OK) {
        meter_fail(what, status_text(status));
    }
}

static void fill(struct audit_store *store, uint64_t count)
{
    struct merkle_frontier frontier = {0};
    uint8_t entry[ENTRY_SIZE] = {0};
    double start_s = meter_now_s(), append_s, sync_s = 0;

    for (uint64_t i = 1; i <= count; i++) {
        (void)big_endian_put(entry, sizeof i, i);
        must(
            audit_store_append(store, VIEW_OF_ARRAY(entry), merkle_leaf_hash(VIEW_OF_ARRAY(entry))),
            "append");
        if (i % (AUDIT_WRITEBACK_SIZE / ENTRY_SIZE) == 0) {
            audit_store_hand_over(store);
            audit_store_write_back(store);
        }
        if (i % SNAPSHOT_INTERVAL == 0 || i == count) {
            double took_s = -meter_now_s();

            must(audit_store_sync(store), "sync");
            took_s += meter_now_s();
            sync_s = MAX(sync_s, took_s);
        }
    }
    append_s = meter_now_s() - start_s;
    for (uint64_t i = 1; i <= count; i++) {
        const struct digest hash = merkle_leaf_hash(VIEW_OF_ARRAY(entry));

        merkle_append(&frontier, &hash);
    }
    printf("append       %.2f us (hashing alone %.2f us), longest sync %.1f ms\n",
           append_s / (double)count * 1e6,
           (meter_now_s() - start_s - append_s) / (double)count * 1e6, sync_s * 1e3);
}

static int compare_times(const void *left, const void *right)
{
    const double difference = *(const double *)left - *(const double *)right;

    return (difference > 0) - (difference < 0);
}

static void prove(struct audit_store *store, const char *name, uint64_t width)
{
    const struct audit_tree tree = audit_store_tree(store);
    double times_ms[PROOF_COUNT], verify_ms = 0;

    for (size_t i = 0; i < PROOF_COUNT; i++) {
        OWN(bytes) struct bytes bytes = {0};
        struct audit_slice slice;
        uint64_t first, next;
        double start_s;

        entropy_fill((uint8_t *)&first, sizeof first);
        first %= tree.size;
        start_s = meter_now_s();
        must(audit_store_read(store, &tree, first, first + width, &bytes, &next), name);
        times_ms[i] = (meter_now_s() - start_s) * 1e3;
        must(audit_slice_parse(bytes_view(&bytes), &slice), name);
        ASSERT(audit_slice_holds(&slice, tree.size, &tree.root));
        verify_ms += (meter_now_s() - start_s) * 1e3 - times_ms[i];
    }
    qsort(times_ms, PROOF_COUNT, sizeof *times_ms, compare_times);
    printf("%-12s median %.3f ms, p99 %.3f ms (verifying alone %.3f ms)\n", name,
           times_ms[PROOF_COUNT / 2], times_ms[PROOF_COUNT * 99 / 100], verify_ms / PROOF_COUNT);
}

/* The files are removed at once, so that an interrupted run leaves nothing behind. */
static int open_and_remove(const char *path, const char *name)
{
    OWN(fd) int directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const int fd = fd_open_regular(directory, name, O_RDONLY);

    ASSERT(fd >= 0 && unlinkat(directory, name, 0) == 0);
    return fd;
}

int main(int argc, char **argv)
{
    const uint64_t count = argc > 1 ? strtoull(argv[1], NULL, 10) : 10000000;
    OWN(audit_store) struct audit_store *store = NULL;
    OWN(fd) int entries = -1;
    OWN(fd) int tree = -1;
    char path[PATH_MAX];
    struct rusage usage;

    (void)snprintf(path, sizeof path, "%s/tccp-audit-XXXXXX", argc > 2 ? argv[2] : "/var/tmp");
    if (count == 0 || !mkdtemp(path)) {
        meter_fail("usage", "bench/audit [ENTRIES [DIRECTORY]]");
    }
    must(audit_store_open(path, &store), path);
    entries = open_and_remove(path, "entries");
    tree = open_and_remove(path, "tree");
    (void)rmdir(path);
    fill(store, count);
    prove(store, "inclusion", 1);
    prove(store, "consistency", 0);
    (void)posix_fadvise(entries, 0, 0, POSIX_FADV_DONTNEED);
    (void)posix_fadvise(tree, 0, 0, POSIX_FADV_DONTNEED);
    prove(store, "cold", 1);
    (void)getrusage(RUSAGE_SELF, &usage);
    printf("%" PRIu64 " entries: %.0f MB on disk, %.1f MB peak memory of the whole process\n",
           count, (double)(lseek(entries, 0, SEEK_END) + lseek(tree, 0, SEEK_END)) / 1e6,
           (double)usage.ru_maxrss * 1024 / 1e6);
    return 0;
}
