#include "tcd/state/state_number.h"

#include "lib/daemon/file.h"
#include "lib/tpm/tpm.h"
#include "tcd/state/state_anchor.h"

#include <limits.h>
#include <stdio.h>

/* Before the TPM has its first number, which nobody can foretell. */
enum { TO_BE_NUMBERED = 0, MAGIC_SIZE = 8, FILE_SIZE = MAGIC_SIZE + 8 };
static const char magic[] = "TCCPNUMB";

enum status state_number_check(const struct state_number_store *store)
{
    uint64_t named, kept;
    enum status named_status = store->read_folder(store->context, &named);
    enum status kept_status = store->read_tpm(store->context, &kept);

    if (kept_status != STATUS_OK && kept_status != STATUS_NOT_FOUND) {
        return kept_status;
    }
    if (named_status == STATUS_NOT_FOUND) {
        return kept_status == STATUS_NOT_FOUND ? STATUS_OK : STATUS_CONFLICT;
    }
    TRY(named_status);
    if (named == TO_BE_NUMBERED) {
        return STATUS_OK;
    }
    return kept_status == STATUS_OK && (named == kept || named == kept + 1) ? STATUS_OK
                                                                            : STATUS_CONFLICT;
}

const char *state_number_loss(enum status checked)
{
    return checked == STATUS_CONFLICT
               ? "it is an older copy of this member's state, as the TPM's number shows"
           : checked == STATUS_MALFORMED || checked == STATUS_TOO_LARGE
               ? "the number of this member's state is damaged"
               : NULL;
}

enum status state_number_require(enum status result, bool is_development,
                                 struct refusal *ret_refusal)
{
    if (result != STATUS_UNSUPPORTED) {
        return result;
    }
    return is_development
               ? STATUS_OK
               : refuse(ret_refusal, REFUSAL_NOT_READY,
                        "the TPM's rollback counter cannot be used: NV index 0x1817463 is "
                        "something else, or the TPM has no room for it. Find out who changed it, "
                        "remove it with `tpm2_nvundefine 0x1817463`, and start tcd again");
}

enum status state_number_raise(const struct state_number_store *store)
{
    uint64_t number;
    enum status status = store->read_tpm(store->context, &number);

    if (status == STATUS_NOT_FOUND) {
        TRY(store->write_folder(store->context, TO_BE_NUMBERED));
        TRY(store->raise_tpm(store->context, &number));
        return store->write_folder(store->context, number);
    }
    TRY(status);
    TRY(store->write_folder(store->context, number + 1));
    return store->raise_tpm(store->context, NULL);
}

/* --- in the folder and in the TPM --- */

enum status state_number_parse(struct view file, uint64_t *ret_number)
{
    struct reader reader = reader_of(file);

    reader_require(&reader, view_equal(reader_view(&reader, MAGIC_SIZE), view_string(magic)));
    *ret_number = reader_u64(&reader);
    return reader_done(&reader) ? STATUS_OK : STATUS_MALFORMED;
}

static void path_print(const struct state_number_place *place, char ret_path[PATH_MAX])
{
    (void)snprintf(ret_path, PATH_MAX, "%s/number", place->folder);
}

static enum status folder_read(void *context, uint64_t *ret_number)
{
    OWN(bytes) struct bytes file = {0};
    char path[PATH_MAX];

    path_print(context, path);
    TRY(file_read(path, FILE_SIZE, &file));
    return state_number_parse(bytes_view(&file), ret_number);
}

static enum status folder_write(void *context, uint64_t number)
{
    OWN(writer) struct writer writer = writer_new(FILE_SIZE);
    OWN(bytes) struct bytes file = {0};
    char path[PATH_MAX];

    path_print(context, path);
    writer_view(&writer, view_string(magic));
    writer_u64(&writer, number);
    TRY(writer_take(&writer, &file));
    return file_replace(path, bytes_view(&file));
}

static enum status anchor_read(void *context, uint64_t *ret_number)
{
    const struct state_number_place *place = context;

    *ret_number = state_anchor_number(place->anchor);
    return STATUS_OK;
}

static enum status anchor_write(void *context, uint64_t number)
{
    const struct state_number_place *place = context;

    return state_anchor_set_number(place->anchor, number);
}

static enum status counter_read(void *context, uint64_t *ret_number)
{
    const struct state_number_place *place = context;

    return tpm_counter_read(place->tpm, ret_number);
}

static enum status counter_raise(void *context, uint64_t *ret_number)
{
    const struct state_number_place *place = context;

    return tpm_counter_raise(place->tpm, ret_number);
}

struct state_number_store state_number_store_of(struct state_number_place *place)
{
    return (struct state_number_store){
        .read_folder = place->anchor ? anchor_read : folder_read,
        .write_folder = place->anchor ? anchor_write : folder_write,
        .read_tpm = counter_read,
        .raise_tpm = counter_raise,
        .context = place,
    };
}
