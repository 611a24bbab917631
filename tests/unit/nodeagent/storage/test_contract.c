/*
 * What storage.h promises of every driver. The cases run on a directory and on memory. If
 * TCCP_CEPH_MONITOR and TCCP_CEPH_KEY_FILE are set, as in tests/system/disks/ceph.bats, they run on
 * that cluster's pool "tccp" instead, and erase its deleted disks.
 */
#include "tests/support/base/test.h"

#include "lib/base/descriptor.h"
#include "lib/crypto/entropy.h"
#include "lib/perimeter/era.h"
#include "lib/protocol/disk/disk_retention.h"
#include "nodeagent/storage/backup_opening.h"
#include "nodeagent/storage/directory_driver.h"
#include "nodeagent/storage/disk_disposal.h"
#include "nodeagent/storage/pool_disks.h"
#include "nodeagent/storage/restore_check.h"
#include "tests/support/disk/memory_storage.h"

#include <stdlib.h>
#include <string.h>

/* A disk has a block at each of these offsets, and a hole between them. */
enum { NEAR_OFFSET = 0, FAR_OFFSET = 256 << 20, WRITER = 9 };

static struct fixture {
    struct storage storage;
    const struct storage_driver *driver;
    struct disk_place place;
    void (*make_unavailable)(void);
    atomic_bool is_cancelled;
    struct disk_copying copying;

    char directory[32];
    struct storage_directory marked;
    struct memory_storage *memory;
    struct pool_settings settings;
    char program[PATH_MAX];
    struct ceph_pool *pool;
} fixture;
static struct refusal refusal;
static struct copy_page page;
static struct copy_piece piece;

static const struct disk_place *const place = &fixture.place;

/* --- the drivers --- */

static int storage_use(struct storage storage, void (*make_unavailable)(void))
{
    fixture.storage = storage;
    fixture.driver = storage.driver;
    fixture.place.storage = &fixture.storage;
    fixture.make_unavailable = make_unavailable;
    fixture.copying.is_cancelled = &fixture.is_cancelled;
    entropy_fill(fixture.place.disk.bytes, sizeof fixture.place.disk.bytes);
    return 0;
}

static void shell(const char *command)
{
    char line[256];

    (void)snprintf(line, sizeof line, "d=%s && %s", fixture.directory, command);
    assert_int_equal(system(line), 0); // NOLINT(cert-env33-c)
}

static void directory_unmount(void)
{
    shell("rm -r $d && mkdir $d");
}

static int directory_begin(UNUSED void **state)
{
    (void)snprintf(fixture.directory, sizeof fixture.directory, "/tmp/tccp-contract-XXXXXX");
    assert_non_null(mkdtemp(fixture.directory));
    storage_directory_init(&fixture.marked, STORAGE_LOCAL, fixture.directory, "");
    assert_ok(storage_mark(fixture.marked.marked_path));
    return storage_use(storage_of_directory(fixture.directory, fixture.marked.marked_path),
                       directory_unmount);
}

static void memory_disconnect(void)
{
    fixture.memory->is_unavailable = true;
}

static int memory_begin(UNUSED void **state)
{
    fixture.memory = memory_storage_new(false);
    return storage_use(fixture.memory->storage, memory_disconnect);
}

static int shared_memory_begin(UNUSED void **state)
{
    fixture.memory = memory_storage_new(true);
    return storage_use(fixture.memory->storage, memory_disconnect);
}

static void pool_mistake(void)
{
    ceph_pool_free(fixture.pool);
    fixture.pool = ceph_pool_new(&fixture.settings, "another", fixture.program);
    fixture.storage = storage_of_pool(fixture.pool);
}

static bool has_ceph(void)
{
    return getenv("TCCP_CEPH_MONITOR") != NULL;
}

static int pool_begin(UNUSED void **state)
{
    fixture.settings = (struct pool_settings){
        .pool = "tccp", .user = "tccp", .key_path = getenv("TCCP_CEPH_KEY_FILE")};
    (void)snprintf(fixture.settings.monitors, sizeof fixture.settings.monitors, "%s",
                   getenv("TCCP_CEPH_MONITOR"));
    (void)snprintf(fixture.program, sizeof fixture.program, "%s/nodeagent/" POOL_PROGRAM,
                   getenv("TOP_BUILDDIR"));
    fixture.pool = ceph_pool_new(&fixture.settings, "shared", fixture.program);
    return storage_use(storage_of_pool(fixture.pool), pool_mistake);
}

static int storage_end(UNUSED void **state)
{
    if (fixture.directory[0]) {
        shell("rm -r $d");
    }
    memory_storage_free(fixture.memory);
    ceph_pool_free(fixture.pool);
    memset(&fixture, 0, sizeof fixture);
    return 0;
}

#define ON(condition, driver, name)                                                                \
    TEST_IF(condition, name##_on_##driver, driver##_begin, storage_end)                            \
    {                                                                                              \
        name();                                                                                    \
    }
/* For drivers that have `open_thin`, `moves` or `import`, and for all. */
#define THIN_CONTRACT(name)                                                                        \
    static void name(void);                                                                        \
    ON(!has_ceph(), directory, name) static void name(void)
#define LOCAL_CONTRACT(name)                                                                       \
    static void name(void);                                                                        \
    ON(!has_ceph(), directory, name) ON(!has_ceph(), memory, name) static void name(void)
#define SHARED_CONTRACT(name)                                                                      \
    static void name(void);                                                                        \
    ON(has_ceph(), pool, name) ON(!has_ceph(), shared_memory, name) static void name(void)
#define CONTRACT(name)                                                                             \
    static void name(void);                                                                        \
    ON(!has_ceph(), directory, name)                                                               \
    ON(!has_ceph(), memory, name) ON(has_ceph(), pool, name) static void name(void)

/* --- contents: each disk's blocks are filled with one letter --- */

static void block_write(const struct disk_handle *handle, enum store_file file, uint64_t offset,
                        char letter)
{
    OWN(pool_link) struct pool_link *link = NULL;
    uint8_t block[STORE_BLOCK_SIZE];

    memset(block, letter, sizeof block);
    if (handle->kind == DISK_HANDLE_FILES) {
        assert_ok(file_sink_write(&(struct file_sink){.files = handle}, file, offset,
                                  VIEW_OF_ARRAY(block)));
        return;
    }
    assert_ok(pool_link_new(handle->fds[0], handle->fds[1], &link));
    assert_int_equal(pool_link_call(link, &(struct pool_request){.kind = POOL_REQUEST_LOCK},
                                    (struct view){0}, POOL_LOCK_PATIENCE_MS, NULL),
                     0);
    assert_int_equal(pool_link_write(link, file, offset, VIEW_OF_ARRAY(block)), 0);
    assert_int_equal(pool_link_call(link, &(struct pool_request){.kind = POOL_REQUEST_UNLOCK},
                                    (struct view){0}, POOL_PATIENCE_MS, NULL),
                     0);
}

static struct bytes keys_of(const struct disk_place *at)
{
    const struct disk_keys keys = {
        .vm = at->disk, .disk = at->disk, .writer = WRITER, .request = view_string("request")};
    struct bytes file = {0};

    assert_ok(disk_keys_build(&keys, &file));
    return file;
}

static void disk_write(const struct disk_place *at, char letter)
{
    OWN(disk_handle) struct disk_handle handle = {0};
    OWN(bytes) struct bytes keys = keys_of(at);

    assert_ok(disk_driver(at)->open(at, 0, DISK_FILES_ANY, &handle, &refusal));
    block_write(&handle, STORE_FILE_DATA, NEAR_OFFSET, letter);
    block_write(&handle, STORE_FILE_DATA, FAR_OFFSET, letter);
    block_write(&handle, STORE_FILE_LOG, NEAR_OFFSET, letter);
    assert_ok(disk_driver(at)->write_record(at, DISK_RECORD_KEYS, bytes_view(&keys)));
}

static char letter_at(const struct disk_handle *handle, enum store_file file, uint64_t offset)
{
    OWN(disk_reader) struct disk_reader *reader = NULL;
    char letter = 0;

    assert_ok(disk_reader_new(handle, &reader));
    assert_ok(disk_reader_read(reader, file, offset + STORE_BLOCK_SIZE - 1, &letter, 1));
    return letter;
}

/* Returns 0 if that disk or snapshot is missing. */
static char letter_of(const struct disk_place *at, uint64_t number)
{
    OWN(disk_handle) struct disk_handle handle = {0};
    char letter;

    if (disk_driver(at)->open_read_only(at, number, &handle, &refusal) != STATUS_OK) {
        assert_int_equal(refusal.code, REFUSAL_DISK_MISSING);
        return 0;
    }
    letter = letter_at(&handle, STORE_FILE_LOG, NEAR_OFFSET);
    assert_int_equal(letter_at(&handle, STORE_FILE_DATA, FAR_OFFSET), letter);
    return letter;
}

static void snapshot_write(const struct disk_place *at, uint64_t number, char letter)
{
    disk_write(at, letter);
    assert_ok(disk_driver(at)->snapshot(at, number, &fixture.copying, &refusal));
}

static struct stored_survey survey(void)
{
    struct stored_survey result;

    assert_ok(fixture.driver->survey(place, &result, &refusal));
    return result;
}

/* Returns NULL if the copy is not listed. */
static const struct stored_copy *listed(enum copy_area area, uint32_t number)
{
    assert_ok(fixture.driver->list(&fixture.storage, &(struct digest){{0}}, &page, &refusal));
    assert_false(page.has_more);
    for (size_t i = 0; i < page.count; i++) {
        const struct stored_copy *copy = &page.copies[i];

        if (digest_equal(&copy->disk, &place->disk) && copy->area == area &&
            copy->number == number) {
            return copy;
        }
    }
    return NULL;
}

static enum status piece_read(const struct stored_copy *copy, unsigned rank, unsigned file,
                              uint64_t offset)
{
    piece.offset = offset;
    piece.size = 0;
    return fixture.driver->read_copy(&fixture.storage, copy, rank, file, &piece, &refusal);
}

static char letter_of_copy(enum copy_area area, uint32_t number, unsigned rank)
{
    const struct stored_copy *copy = listed(area, number);
    OWN(bytes) struct bytes keys = keys_of(place);

    /* No copy can be rescued without its keys. */
    assert_non_null(copy);
    assert_ok(piece_read(copy, rank, STORED_COPY_KEYS_FILE, 0));
    assert_true(view_equal((struct view){piece.data, piece.size}, bytes_view(&keys)));
    assert_ok(piece_read(copy, rank, STORE_FILE_LOG, 0));
    assert_true(piece.offset == 0 && piece.size >= STORE_BLOCK_SIZE);
    return (char)piece.data[0];
}

static void assert_refusal(enum status status, enum refusal_code code)
{
    assert_int_equal(status, STATUS_REFUSED);
    assert_int_equal(refusal.code, code);
    assert_null(strstr(refusal.detail, "/tmp"));
}

/* --- one disk --- */

CONTRACT(unavailable_storage_never_looks_empty)
{
    const struct storage_driver *driver = fixture.driver;
    const enum refusal_code code = REFUSAL_STORAGE_UNAVAILABLE;
    struct disk_handle handle;
    struct directory_space space;
    struct stored_survey found;
    struct bytes record;

    assert_ok(driver->check(&fixture.storage, NULL, 0, &space, &refusal));
    fixture.make_unavailable();
    assert_refusal(driver->check(&fixture.storage, NULL, 0, &space, &refusal), code);
    assert_refusal(driver->open(place, 0, DISK_FILES_ANY, &handle, &refusal), code);
    assert_refusal(driver->open_read_only(place, 1, &handle, &refusal), code);
    assert_refusal(driver->snapshot(place, 1, &fixture.copying, &refusal), code);
    assert_refusal(driver->restore(place, 1, &fixture.copying, &refusal), code);
    assert_refusal(driver->read_record(place, DISK_RECORD_KEYS, &record, &refusal), code);
    assert_status(driver->write_record(place, DISK_RECORD_KEYS, view_string("keys")), STATUS_IO);
    assert_refusal(driver->survey(place, &found, &refusal), code);
    assert_refusal(driver->remove_snapshots(place, 1, &(struct disk_order){0}, &refusal), code);
    assert_refusal(driver->erase(place, &refusal), code);
    assert_refusal(driver->keep(place, KEPT_DELETED, &refusal), code);
    assert_refusal(driver->keep_snapshot(place, 1, &refusal), code);
    assert_refusal(driver->list(&fixture.storage, &place->disk, &page, &refusal), code);
}

CONTRACT(a_missing_disk_is_not_created_by_accident)
{
    struct disk_handle handle;

    assert_refusal(fixture.driver->open(place, 0, DISK_FILES_EXISTING, &handle, &refusal),
                   REFUSAL_DISK_MISSING);
    assert_refusal(fixture.driver->snapshot(place, 1, &fixture.copying, &refusal),
                   REFUSAL_DISK_MISSING);
    assert_status(fixture.driver->write_record(place, DISK_RECORD_LABEL, view_string("label")),
                  STATUS_NOT_FOUND);
    assert_ok(fixture.driver->remove_snapshots(place, 5, &(struct disk_order){0}, &refusal));
    assert_ok(fixture.driver->keep(place, KEPT_SET_ASIDE, &refusal));
    assert_ok(fixture.driver->erase(place, &refusal));
    assert_false(survey().exists);
    assert_null(listed(COPY_AREA_SET_ASIDE, 0));
}

CONTRACT(an_existing_disk_is_never_opened_as_a_new_one)
{
    OWN(disk_handle) struct disk_handle handle = {0};

    assert_ok(fixture.driver->open(place, 0, DISK_FILES_NEW, &handle, &refusal));
    disk_handle_close(&handle);
    assert_true(survey().exists && !survey().has_data);
    disk_write(place, 'a');
    assert_status(fixture.driver->open(place, 0, DISK_FILES_NEW, &handle, &refusal),
                  STATUS_REFUSED);
    assert_int_equal(letter_of(place, 0), 'a');
    assert_true(survey().has_data && survey().writer == WRITER);
}

CONTRACT(a_repeated_snapshot_keeps_its_first_contents)
{
    snapshot_write(place, 7, 'a');
    snapshot_write(place, 7, 'b');
    assert_int_equal(letter_of(place, 7), 'a');
    assert_int_equal(letter_of(place, 0), 'b');
}

CONTRACT(a_snapshot_that_is_missing_or_has_no_head_fails_the_check_before_a_restore)
{
    snapshot_write(place, 7, 'a');
    assert_refusal(restore_check(place, 8, false, &refusal), REFUSAL_DISK_MISSING);
    assert_refusal(restore_check(place, 7, true, &refusal), REFUSAL_DISK_MISSING);
    assert_ok(restore_check(place, 7, false, &refusal));
}

CONTRACT(a_restore_that_is_refused_or_cancelled_leaves_the_disk)
{
    snapshot_write(place, 7, 'a');
    disk_write(place, 'b');
    assert_refusal(fixture.driver->restore(place, 8, &fixture.copying, &refusal),
                   REFUSAL_DISK_MISSING);
    atomic_store(&fixture.is_cancelled, true);
    assert_status(fixture.driver->restore(place, 7, &fixture.copying, &refusal), STATUS_CLOSED);
    assert_int_equal(letter_of(place, 0), 'b');
    atomic_store(&fixture.is_cancelled, false);
    assert_ok(fixture.driver->restore(place, 7, &fixture.copying, &refusal));
    assert_int_equal(letter_of(place, 0), 'a');
    assert_int_equal(letter_of(place, 7), 'a');
}

static enum status one_block_fill(UNUSED void *argument, const struct copy_sink *sink)
{
    uint8_t block[STORE_BLOCK_SIZE];

    memset(block, 'n', sizeof block);
    return sink->write(sink->argument, STORE_FILE_DATA, NEAR_OFFSET, VIEW_OF_ARRAY(block));
}

CONTRACT(a_rewritten_disk_keeps_its_snapshots_and_nothing_of_its_contents)
{
    OWN(disk_handle) struct disk_handle handle = {0};

    snapshot_write(place, 1, 'a');
    assert_ok(fixture.driver->rewrite(place, one_block_fill, NULL, &fixture.copying, &refusal));
    assert_ok(fixture.driver->open_read_only(place, 0, &handle, &refusal));
    assert_int_equal(letter_at(&handle, STORE_FILE_DATA, NEAR_OFFSET), 'n');
    assert_int_equal(letter_at(&handle, STORE_FILE_DATA, FAR_OFFSET), 0);
    assert_int_equal(letter_at(&handle, STORE_FILE_LOG, NEAR_OFFSET), 0);
    assert_int_equal(letter_of(place, 1), 'a');
}

CONTRACT(the_copy_loop_copies_a_snapshot_without_its_holes)
{
    struct memory_storage *other = memory_storage_new(false);
    const struct disk_place copy = {.storage = &other->storage, .disk = place->disk};
    struct disk_copying copying = {.is_cancelled = &fixture.is_cancelled};
    OWN(disk_handle) struct disk_handle source = {0}, target = {0};

    snapshot_write(place, 7, 'a');
    assert_ok(fixture.driver->open_read_only(place, 7, &source, &refusal));
    assert_ok(disk_driver(&copy)->open(&copy, 0, DISK_FILES_NEW, &target, &refusal));
    assert_ok(copy_loop_to_files(&source, &target, &copying));
    assert_int_equal(letter_of(&copy, 0), 'a');
    assert_in_range(copying.copied_size, 3 * STORE_BLOCK_SIZE, FAR_OFFSET / 8);
    assert_true(copying.size >= copying.copied_size);
    memory_storage_free(other);
}

static void label_count(void *argument, const struct digest *disk, time_t written_s,
                        struct view record)
{
    if (digest_equal(disk, &place->disk)) {
        assert_true(view_equal(record, view_string("second")));
        assert_true(llabs(time(NULL) - written_s) < 3600);
        ++*(unsigned *)argument;
    }
}

CONTRACT(the_last_label_is_found_while_its_disk_is_in_use)
{
    OWN(bytes) struct bytes record = {0};
    unsigned count = 0;

    disk_write(place, 'a');
    assert_ok(fixture.driver->read_record(place, DISK_RECORD_LABEL, &record, &refusal));
    assert_int_equal(record.size, 0);
    assert_ok(fixture.driver->write_record(place, DISK_RECORD_LABEL, view_string("the first")));
    assert_ok(fixture.driver->write_record(place, DISK_RECORD_LABEL, view_string("second")));
    assert_ok(fixture.driver->read_record(place, DISK_RECORD_LABEL, &record, &refusal));
    assert_true(view_equal(bytes_view(&record), view_string("second")));
    fixture.driver->find_labels(&fixture.storage, label_count, &count);
    assert_int_equal(count, 1);
    assert_ok(fixture.driver->keep(place, KEPT_SET_ASIDE, &refusal));
    fixture.driver->find_labels(&fixture.storage, label_count, &count);
    assert_int_equal(count, 1);
}

/* --- the end of a disk --- */

CONTRACT(only_unwanted_snapshots_below_the_bound_are_removed)
{
    const struct disk_order kept = {.snapshot_count = 1, .snapshots = {2}};
    struct stored_survey found;

    snapshot_write(place, 1, 'a');
    snapshot_write(place, 2, 'b');
    snapshot_write(place, 3, 'c');
    assert_ok(fixture.driver->remove_snapshots(place, 3, &kept, &refusal));
    found = survey();
    assert_int_equal(found.snapshot_count, 2);
    assert_true(stored_survey_lacks(&found, 1) && !stored_survey_lacks(&found, 3));
    assert_int_equal(letter_of(place, 2), 'b');
    assert_int_equal(letter_of(place, 0), 'c');
}

CONTRACT(erasing_removes_the_snapshots_and_the_records)
{
    OWN(bytes) struct bytes keys = {0};

    snapshot_write(place, 1, 'a');
    assert_ok(fixture.driver->erase(place, &refusal));
    assert_int_equal(letter_of(place, 1), 0);
    assert_false(survey().exists);
    assert_ok(fixture.driver->read_record(place, DISK_RECORD_KEYS, &keys, &refusal));
    assert_int_equal(keys.size, 0);
    assert_null(listed(COPY_AREA_LIVE, 0));
}

CONTRACT(kept_copies_replace_none_and_only_deleted_ones_expire)
{
    const time_t kept_s = (time_t)DISK_KEPT_DAYS * 24 * 3600;

    snapshot_write(place, 1, 'a');
    disk_write(place, 'b');
    assert_ok(fixture.driver->keep_snapshot(place, 1, &refusal));
    assert_ok(fixture.driver->keep(place, KEPT_SET_ASIDE, &refusal));
    disk_write(place, 'c');
    assert_ok(fixture.driver->keep(place, KEPT_DELETED, &refusal));
    assert_false(survey().exists);
    assert_int_equal(letter_of_copy(COPY_AREA_DELETED, 0, 0), 'c');
    assert_true(
        fixture.driver->sweep(&fixture.storage, time(NULL) + 2 * kept_s, true).expired_count > 0);
    assert_null(listed(COPY_AREA_DELETED, 0));
    assert_int_equal(letter_of_copy(COPY_AREA_SET_ASIDE, 0, 0), 'a');
    assert_int_equal(letter_of_copy(COPY_AREA_SET_ASIDE, 1, 0), 'b');
    assert_int_equal(letter_of_copy(COPY_AREA_SET_ASIDE, 1, 1), 'a');
}

CONTRACT(a_copy_is_read_and_discarded_only_under_the_id_that_was_listed)
{
    struct stored_copy copy;

    snapshot_write(place, 1, 'a');
    snapshot_write(place, 2, 'b');
    assert_int_equal(letter_of_copy(COPY_AREA_LIVE, 0, 1), 'b');
    assert_int_equal(letter_of_copy(COPY_AREA_LIVE, 0, 2), 'a');
    copy = *listed(COPY_AREA_LIVE, 0);
    assert_refusal(piece_read(&copy, 3, STORE_FILE_LOG, 0), REFUSAL_DISK_MISSING);
    assert_ok(piece_read(&copy, 0, STORE_FILE_DATA, FAR_OFFSET / 2));
    assert_in_range(piece.offset, FAR_OFFSET - (8 << 20), FAR_OFFSET);
    assert_ok(piece_read(&copy, 0, STORE_FILE_DATA, 2ULL * FAR_OFFSET));
    assert_int_equal(piece.size, 0);

    copy.id.bytes[0] ^= 1;
    assert_refusal(piece_read(&copy, 0, STORE_FILE_LOG, 0), REFUSAL_DISK_MISSING);
    assert_refusal(fixture.driver->discard_copy(&fixture.storage, &copy, &refusal),
                   REFUSAL_DISK_MISSING);
    copy.id.bytes[0] ^= 1;
    assert_ok(fixture.driver->discard_copy(&fixture.storage, &copy, &refusal));
    assert_null(listed(COPY_AREA_LIVE, 0));
    assert_int_equal(letter_of_copy(COPY_AREA_DELETED, 0, 0), 'b');
}

/* --- the snapshots of backups --- */

struct backup_reading {
    int fds[DISK_BACKUP_FD_COUNT];
    struct disk_reader *reader;
};

static struct backup_reading backup_reading_open(uint64_t number)
{
    struct backup_reading reading;

    assert_ok(disk_open_for_backup(place, number, reading.fds, &refusal));
    assert_ok(disk_reader_for_backup(reading.fds, &reading.reader));
    return reading;
}

static void backup_reading_cleanup(struct backup_reading *reading)
{
    disk_reader_free(reading->reader);
    fd_close_all(reading->fds, DISK_BACKUP_FD_COUNT);
}

/* Returns 0 if the reading fails. */
static char backup_letter(const struct backup_reading *reading)
{
    char letter;

    if (disk_reader_read(reading->reader, STORE_FILE_DATA, FAR_OFFSET, &letter, 1) != STATUS_OK) {
        return '\0';
    }
    return letter;
}

static void thin_take(uint64_t number)
{
    OWN(thin_snapshot) struct thin_snapshot thin = {0};

    assert_ok(fixture.driver->open_thin(place, number, DISK_FILES_ANY, &thin, &refusal));
    assert_ok(thin_snapshot_cut(&thin));
}

static void assert_no_backup_of(uint64_t number, const char *why)
{
    assert_status(disk_open_for_backup(place, number, (int[DISK_BACKUP_FD_COUNT]){0}, &refusal),
                  STATUS_REFUSED);
    assert_non_null(strstr(refusal.detail, why));
}

CONTRACT(a_backup_reads_an_ordinary_snapshot)
{
    snapshot_write(place, 3, 'a');
    disk_write(place, 'b');
    OWN(backup_reading) struct backup_reading reading = backup_reading_open(3);

    assert_int_equal(backup_letter(&reading), 'a');
    assert_no_backup_of(4, "");
}

THIN_CONTRACT(a_thin_snapshot_ends_when_its_disk_is_opened_or_restored)
{
    snapshot_write(place, 2, 'a');
    disk_write(place, 'b');
    thin_take(3);
    OWN(backup_reading) struct backup_reading opened = backup_reading_open(3);

    thin_take(3);
    assert_int_equal(backup_letter(&opened), 'b');
    disk_write(place, 'c');
    assert_int_equal(backup_letter(&opened), 0);
    assert_no_backup_of(3, "");

    thin_take(4);
    assert_ok(fixture.driver->restore(place, 2, &fixture.copying, &refusal));
    assert_no_backup_of(4, "");
}

THIN_CONTRACT(only_a_backup_takes_a_thin_snapshot_for_a_snapshot)
{
    disk_write(place, 'a');
    thin_take(3);
    assert_int_equal(letter_of(place, 3), 0);
    assert_int_equal(survey().snapshot_count, 0);
    assert_status(fixture.driver->restore(place, 3, &fixture.copying, &refusal), STATUS_REFUSED);
    assert_int_equal(letter_of(place, 0), 'a');
    thin_take(4);
    assert_ok(fixture.driver->erase(place, &refusal));
    shell("[ -z \"$(find $d -name '*.thin')\" ]");
}

THIN_CONTRACT(a_collection_ends_the_thin_snapshots_that_it_does_not_list)
{
    disk_write(place, 'a');
    thin_take(3);
    OWN(backup_reading) struct backup_reading reading = backup_reading_open(3);

    assert_ok(fixture.driver->remove_snapshots(
        place, 9, &(struct disk_order){.snapshot_count = 1, .snapshots = {3}}, &refusal));
    assert_int_equal(backup_letter(&reading), 'a');
    assert_ok(fixture.driver->remove_snapshots(place, 9, &(struct disk_order){0}, &refusal));
    assert_int_equal(backup_letter(&reading), 0);
}

THIN_CONTRACT(a_thin_snapshot_of_another_boot_or_without_a_cut_is_refused)
{
    OWN(thin_snapshot) struct thin_snapshot thin = {0};

    disk_write(place, 'a');
    assert_ok(fixture.driver->open_thin(place, 3, DISK_FILES_NEW, &thin, &refusal));
    assert_no_backup_of(3, "was lost");
    assert_ok(thin_snapshot_cut(&thin));
    assert_int_equal(pwrite(thin.side_fd, "?", 1, offsetof(struct thin_header, boot_id)), 1);
    assert_no_backup_of(3, "was lost");
}

/* --- disks that arrive --- */

LOCAL_CONTRACT(an_incoming_copy_is_invisible_until_it_is_installed)
{
    const struct disk_place incoming = {place->storage, place->disk, .is_incoming = true};
    const struct storage_moves *moves = fixture.driver->moves;

    disk_write(&incoming, 'x');
    assert_null(listed(COPY_AREA_LIVE, 0));
    disk_write(place, 'a');
    assert_ok(disk_discard_incoming(place, &refusal));
    assert_int_equal(letter_of(&incoming, 0), 0);
    assert_int_equal(letter_of(place, 0), 'a');

    assert_ok(moves->mark(&incoming, ERA_SPAN + 4, &refusal));
    disk_write(&incoming, 'b');
    assert_status(moves->find_mark(place, ERA_SPAN + 4, &refusal), STATUS_NOT_FOUND);
    assert_ok(disk_make_way(place, &refusal));
    assert_ok(moves->install(place, &refusal));
    assert_ok(moves->find_mark(place, ERA_SPAN + 4, &refusal));
    assert_status(moves->find_mark(place, ERA_SPAN + 5, &refusal), STATUS_NOT_FOUND);
    assert_int_equal(survey().move_era, 1);
    assert_int_equal(letter_of_copy(COPY_AREA_LIVE, 0, 0), 'b');
    assert_int_equal(letter_of_copy(COPY_AREA_SET_ASIDE, 0, 0), 'a');
}

SHARED_CONTRACT(an_import_copies_each_version_once_and_replaces_no_disk)
{
    const struct disk_order order = {.state.sequence = 1, .snapshot_count = 2, .snapshots = {3, 5}};
    struct memory_storage *memory = memory_storage_new(false);
    const struct disk_place local = {.storage = &memory->storage, .disk = place->disk};
    OWN(disk_handle) struct disk_handle handle = {0};

    disk_write(place, 'x');
    snapshot_write(&local, 3, 'a');
    snapshot_write(&local, 5, 'b');
    disk_write(&local, 'c');
    assert_ok(disk_driver(&local)->open(&local, 3, DISK_FILES_EXISTING, &handle, &refusal));
    block_write(&handle, STORE_FILE_LEAVES, 0, 'a');
    disk_handle_close(&handle);

    assert_ok(
        fixture.driver->import(&fixture.storage, &local, &order, 1, &fixture.copying, &refusal));
    disk_write(&local, 'd');
    assert_ok(
        fixture.driver->import(&fixture.storage, &local, &order, 1, &fixture.copying, &refusal));
    assert_int_equal(letter_of(place, 3), 'a');
    assert_int_equal(letter_of(place, 5), 'b');
    assert_int_equal(letter_of_copy(COPY_AREA_LIVE, 0, 0), 'c');
    assert_int_equal(letter_of_copy(COPY_AREA_SET_ASIDE, 0, 0), 'x');
    /* What only the first snapshot has must not show through the holes of later versions. */
    assert_ok(fixture.driver->open_read_only(place, 5, &handle, &refusal));
    assert_int_equal(letter_at(&handle, STORE_FILE_LEAVES, 0), 0);
    memory_storage_free(memory);
}
