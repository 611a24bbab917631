/* What a member makes of files that are damaged, or that a crash has left. */
#include "tests/unit/tcd/replication/replica_fixture.h"

#include "lib/daemon/file.h"
#include "tcd/replication/witness.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>

enum { KEPT_FILES = 64, KEPT_PATH_SIZE = 400, KEPT_ZEROS = 40 };

struct kept_file {
    char name[NAME_MAX + 1];
    struct bytes content;
};

/* A folder as a crash leaves it, without most of the zeros that wait for entries. */
struct kept_folder {
    size_t count;
    struct kept_file files[KEPT_FILES];
};

static void kept_free(struct kept_folder *kept)
{
    for (size_t i = 0; i < kept->count; i++) {
        bytes_free(&kept->files[i].content);
    }
}

/* Changes when a file comes, goes or gets another name. */
static uint64_t names_sum(const char *directory)
{
    DIR *stream = opendir(directory);
    struct dirent *entry;
    uint64_t sum = 0;

    assert_non_null(stream);
    while ((entry = readdir(stream))) {
        struct digest digest = sha256(view_string(entry->d_name));

        sum += raft_number(digest.bytes, 8);
    }
    (void)closedir(stream);
    return sum;
}

/* False: libraft's threads were just renaming files. */
static bool folder_keep(const char *directory, struct kept_folder *ret_kept)
{
    uint64_t names = names_sum(directory);
    DIR *stream = opendir(directory);
    struct dirent *entry;
    bool is_whole = true;

    *ret_kept = (struct kept_folder){0};
    assert_non_null(stream);
    while ((entry = readdir(stream))) {
        struct kept_file *file = &ret_kept->files[ret_kept->count];
        char path[KEPT_PATH_SIZE];
        size_t used;

        (void)snprintf(path, sizeof path, "%s/%s", directory, entry->d_name);
        if (entry->d_type != DT_REG || strncmp(entry->d_name, "tmp-", 4) == 0) {
            continue;
        }
        if (file_read(path, 64 << 20, &file->content) != STATUS_OK) {
            is_whole = false;
            continue;
        }
        for (used = file->content.size; used > 0 && file->content.data[used - 1] == 0; used--) {
        }
        if (used == 0) {
            bytes_free(&file->content);
            continue;
        }
        if (strncmp(entry->d_name, "open-", 5) == 0) {
            file->content.size = (used + 7) / 8 * 8 + KEPT_ZEROS;
        }
        (void)snprintf(file->name, sizeof file->name, "%s", entry->d_name);
        assert_true(++ret_kept->count < KEPT_FILES);
    }
    (void)closedir(stream);
    if (!is_whole || names_sum(directory) != names) {
        kept_free(ret_kept);
        return false;
    }
    return true;
}

static void file_put(const char *directory, const struct kept_file *file)
{
    char path[KEPT_PATH_SIZE];
    int fd;

    (void)snprintf(path, sizeof path, "%s/%s", directory, file->name);
    fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    assert_int_equal(write(fd, file->content.data, file->content.size), file->content.size);
    (void)close(fd);
}

static void folder_put(const char *directory, const struct kept_folder *kept)
{
    (void)nftw(directory, remove_one, 8, FTW_DEPTH | FTW_PHYS);
    assert_int_equal(mkdir(directory, 0700), 0);
    for (size_t i = 0; i < kept->count; i++) {
        file_put(directory, &kept->files[i]);
    }
}

/* The member starts from the folder, and has lost nothing. */
static void assert_harmless(struct fixture *fixture, const struct kept_folder *kept,
                            uint64_t revision, const struct digest *digest, uint64_t term)
{
    folder_put(fixture->folder, kept);
    fixture->revision = 0;
    memset(&fixture->digest, 0, sizeof fixture->digest);
    fixture_start(fixture, false);
    assert_true(loop_until(&fixture->loop, &fixture->leads, WAIT_MS));
    assert_int_equal(fixture->revision, revision);
    assert_true(digest_equal(&fixture->digest, digest));
    assert_true(replica_term(fixture->replica) >= term);
    fixture_stop(fixture);
}

static bool witness_is_current(const struct fixture *fixture)
{
    struct replica_statistics statistics;
    OWN(bytes) struct bytes bytes = {0};
    struct witness witness;
    char path[KEPT_PATH_SIZE];

    replica_statistics(fixture->replica, &statistics);
    (void)snprintf(path, sizeof path, "%s/witness", fixture->folder);
    return file_read(path, WITNESS_SIZE, &bytes) == STATUS_OK &&
           witness_parse(bytes_view(&bytes), &witness) == STATUS_OK &&
           witness.last_index == statistics.last_index;
}

static void folder_make(struct fixture *fixture, struct kept_folder *ret_kept)
{
    struct replica_statistics statistics = {0};

    fixture->config.snapshot_bytes = 500;
    fixture_start(fixture, true);
    assert_true(loop_until(&fixture->loop, &fixture->leads, WAIT_MS));
    while (statistics.snapshots_taken < 2) {
        propose_and_wait(fixture, view_string("before the last snapshot"));
        replica_statistics(fixture->replica, &statistics);
    }
    /* Proposing on would begin another one meanwhile, and another segment with it. */
    while (fixture->snapshots_held > 0) {
        (void)uv_run(&fixture->loop, UV_RUN_ONCE);
    }
    propose_and_wait(fixture, view_string("one"));
    propose_and_wait(fixture, view_string("two"));
    while (!witness_is_current(fixture)) {
        (void)uv_run(&fixture->loop, UV_RUN_ONCE);
    }
    while (!folder_keep(fixture->folder, ret_kept)) {
        (void)uv_run(&fixture->loop, UV_RUN_ONCE);
    }
}

/* Of term and vote each bit, of the others one in each byte at least: the member refuses to start
 * and says why, or nothing is lost. */
TEST(no_flipped_bit_passes_unnoticed)
{
    enum { EVERY = 41, STEP = 7 }; /* of those that are let pass, so many are tried */
    struct fixture *fixture = fixture_new();
    struct kept_folder kept;
    struct digest digest;
    uint64_t revision, term;
    size_t refused = 0, passed = 0;
    char error[REPLICA_ERROR_SIZE];

    folder_make(fixture, &kept);
    revision = fixture->revision;
    digest = fixture->digest;
    term = replica_term(fixture->replica);
    fixture_stop(fixture);
    assert_harmless(fixture, &kept, revision, &digest, term);
    folder_put(fixture->folder, &kept);
    for (size_t i = 0; i < kept.count; i++) {
        struct kept_file *file = &kept.files[i];
        size_t step = file->content.size > RAFT_METADATA_SIZE ? STEP : 1;

        for (size_t bit = 0; bit < 8 * file->content.size; bit += step) {
            enum status status;

            file->content.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
            file_put(fixture->folder, file);
            error[0] = 0;
            status = replica_check_files(fixture->folder, error);
            if (status == STATUS_MALFORMED) {
                assert_non_null(strstr(error, "is damaged"));
                refused++;
            } else {
                assert_ok(status);
                if (passed++ % EVERY == 0) {
                    assert_harmless(fixture, &kept, revision, &digest, term);
                    folder_put(fixture->folder, &kept);
                }
            }
            file->content.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
        }
        file_put(fixture->folder, file);
    }
    kept_free(&kept);
    print_message("# %zu bits refused, %zu harmless\n", refused, passed);
    assert_true(refused > passed);
    fixture_free(fixture);
}

/* libraft writes the first term, and then the log. */
TEST(a_bootstrap_that_was_cut_off_is_done_again)
{
    uint8_t metadata[RAFT_METADATA_SIZE] = {[0] = 1, [8] = 1, [16] = 1};
    struct kept_file file = {"metadata1", {metadata, sizeof metadata}};
    struct fixture *fixture = fixture_new();
    char error[REPLICA_ERROR_SIZE] = "";

    file_put(fixture->folder, &file);
    assert_ok(replica_clear_founding(fixture->folder, error));
    fixture_start(fixture, true);
    assert_true(loop_until(&fixture->loop, &fixture->leads, WAIT_MS));
    fixture_stop(fixture);
    /* What has a log stays. */
    assert_ok(replica_clear_founding(fixture->folder, error));
    fixture->leads = false;
    fixture_start(fixture, false);
    assert_true(loop_until(&fixture->loop, &fixture->leads, WAIT_MS));
    fixture_free(fixture);
}

/* As a crash leaves it while libraft removes entries, file after file. */
TEST(a_log_with_a_gap_is_refused_before_libraft_sees_it)
{
    struct fixture *fixture = fixture_new();
    char path[KEPT_PATH_SIZE], error[REPLICA_ERROR_SIZE] = "";

    for (unsigned i = 0; i < 2; i++) {
        fixture->revision = 0;
        memset(&fixture->digest, 0, sizeof fixture->digest);
        fixture_start(fixture, i == 0);
        assert_true(loop_until(&fixture->loop, &fixture->leads, WAIT_MS));
        propose_and_wait(fixture, view_string("one"));
        fixture_stop(fixture);
    }
    assert_ok(replica_check_files(fixture->folder, error));
    (void)snprintf(path, sizeof path, "%s/%016u-%016u", fixture->folder, 1, 1);
    assert_int_equal(unlink(path), 0);
    assert_status(replica_check_files(fixture->folder, error), STATUS_MALFORMED);
    assert_non_null(strstr(error, "does not follow"));
    fixture_free(fixture);
}
