#include "lib/attest/ima.h"

#include "lib/base/text.h"

#include <string.h>

/* A template of ima_template_fmt= has its list of fields for a name. */
enum { HEADER_DIGEST_SIZE = 20, TEMPLATE_NAME_SIZE_MAX = 255, DIGEST_FIELD_SIZE_MAX = 128 };

/* Each is a digest (d-ng, or d-ngv2 with its type), a path (n-ng), and maybe a signature. */
static const struct template_form {
    const char *name;
    bool has_digest_type, has_signature;
} templates[] = {
    {"ima-ng", false, false},
    {"ima-sig", false, true},
    {"ima-ngv2", true, false},
    {"ima-sigv2", true, true},
};

/* Hashes of files. SHA-1 is not believed, but Linux before 5.19 writes its name into violations,
 * which have no digest. */
static const struct {
    const char *name;
    size_t size;
    bool is_believed;
} file_hashes[] = {
    {"sha1", 20, false}, {"sha256", 32, true}, {"sha384", 48, true}, {"sha512", 64, true}};

static const char boot_aggregate_path[] = "boot_aggregate";

/* A field of template data: u32 length, then so many bytes. */
static struct view field_read(struct reader *reader, size_t size_max)
{
    size_t size = reader_u32_le(reader);

    reader_require(reader, size <= size_max);
    return reader_view(reader, size);
}

/* The view up to its NUL, which must be its last byte and its only NUL. */
static struct view without_nul(struct reader *reader, struct view text)
{
    const uint8_t *nul = text.size ? memchr(text.data, 0, text.size) : NULL;

    reader_require(reader, nul && (size_t)(nul - text.data) == text.size - 1);
    return reader->bad ? (struct view){0} : (struct view){text.data, text.size - 1};
}

static struct view name_before_colon(struct reader *reader)
{
    struct view name = {reader->at, 0};

    while (reader_u8(reader) != ':' && !reader->bad) {
        name.size++;
    }
    reader_require(reader, name.size > 0);
    return name;
}

static const struct template_form *template_find(struct view name)
{
    for (size_t i = 0; i < ARRAY_SIZE(templates); i++) {
        if (view_equal(name, view_string(templates[i].name))) {
            return &templates[i];
        }
    }
    return NULL;
}

/* That of fs-verity is the digest of a descriptor, which another file may have for its content. */
static bool digest_is_of_content(const struct ima_entry *entry)
{
    return entry->digest_type.size == 0 || view_equal(entry->digest_type, view_string("ima"));
}

/* [type, colon,] hash name, colon, NUL, digest. A violation has no digest of anything. */
static enum status digest_field_parse(struct view field, bool has_type, struct ima_entry *entry)
{
    struct reader reader = reader_of(field);

    if (has_type) {
        entry->digest_type = name_before_colon(&reader);
    }
    entry->hash_name = name_before_colon(&reader);
    reader_require(&reader, reader_u8(&reader) == 0);
    entry->file_digest = reader_rest(&reader);
    if (reader.bad || (entry->violation && !view_is_zero(entry->file_digest))) {
        return STATUS_MALFORMED;
    }
    for (size_t i = 0; digest_is_of_content(entry) && i < ARRAY_SIZE(file_hashes); i++) {
        if (view_equal(entry->hash_name, view_string(file_hashes[i].name)) &&
            (file_hashes[i].is_believed || entry->violation)) {
            return entry->file_digest.size == file_hashes[i].size ? STATUS_OK : STATUS_MALFORMED;
        }
    }
    return STATUS_UNSUPPORTED;
}

static enum status template_parse(const struct template_form *form, struct ima_entry *entry)
{
    struct reader reader = reader_of(entry->template_data);
    struct view digest = field_read(&reader, DIGEST_FIELD_SIZE_MAX);

    entry->path = without_nul(&reader, field_read(&reader, IMA_PATH_SIZE_MAX));
    reader_require(&reader, entry->path.size > 0);
    if (form->has_signature) {
        entry->signature = field_read(&reader, IMA_SIGNATURE_SIZE_MAX);
    }
    return reader_done(&reader) ? digest_field_parse(digest, form->has_digest_type, entry)
                                : STATUS_MALFORMED;
}

enum status ima_entry_read(struct reader *log, struct ima_entry *ret_entry)
{
    enum { RULE_PCR_COUNT = 64 }; /* that a rule may name */
    const struct template_form *form;

    *ret_entry = (struct ima_entry){.pcr = reader_u32_le(log)};
    ret_entry->violation = view_is_zero(reader_view(log, HEADER_DIGEST_SIZE));
    ret_entry->template_name = field_read(log, TEMPLATE_NAME_SIZE_MAX);
    if (log->bad || ret_entry->template_name.size == 0 || ret_entry->pcr >= RULE_PCR_COUNT) {
        return STATUS_MALFORMED;
    }
    /* Before the data: those of the template "ima" have no length. */
    form = template_find(ret_entry->template_name);
    if (!form || ret_entry->pcr != PCR_IMA) {
        return STATUS_UNSUPPORTED;
    }
    ret_entry->template_data = field_read(log, IMA_TEMPLATE_SIZE_MAX);
    return template_parse(form, ret_entry);
}

struct digest ima_entry_digest(const struct ima_entry *entry)
{
    struct digest digest;

    if (entry->violation) {
        memset(digest.bytes, 0xff, sizeof digest.bytes);
        return digest;
    }
    return sha256(entry->template_data);
}

enum status ima_entry_extend(struct reader *log, struct digest *pcr10)
{
    struct ima_entry entry;
    struct digest digest;

    TRY(ima_entry_read(log, &entry));
    digest = ima_entry_digest(&entry);
    pcr_extend(pcr10, &digest);
    return STATUS_OK;
}

/* Says which setting of the kernel gives a log that is taken. */
static enum status unreadable(enum status status, unsigned long long number,
                              const struct ima_entry *entry, struct refusal *refusal)
{
    char name[64];

    if (status != STATUS_UNSUPPORTED) {
        return refuse(refusal, REFUSAL_IMA_LOG, "entry %llu is malformed", number);
    }
    if (view_equal(entry->template_name, view_string("ima-buf"))) {
        return refuse(refusal, REFUSAL_IMA_LOG,
                      "entry %llu is no file but an ima-buf, which is not supported: boot without "
                      "ima_policy=critical_data, and without IMA rules for keys and kexec",
                      number);
    }
    if (entry->pcr != PCR_IMA) {
        return refuse(refusal, REFUSAL_IMA_LOG,
                      "entry %llu is of PCR %u, not 10: take pcr= out of IMA's rules", number,
                      entry->pcr);
    }
    if (!template_find(entry->template_name)) {
        path_show(entry->template_name, name, sizeof name);
        return refuse(
            refusal, REFUSAL_IMA_LOG,
            "entry %llu has the template %s, which is not supported: boot with ima_template=ima-ng "
            "(ima-sig for signed files), and take template= out of IMA's rules",
            number, name);
    }
    if (!digest_is_of_content(entry)) {
        path_show(entry->digest_type, name, sizeof name);
        return refuse(refusal, REFUSAL_IMA_LOG,
                      "entry %llu has a digest of the type %s, not of the file's content: take "
                      "digest_type= out of IMA's rules",
                      number, name);
    }
    path_show(entry->hash_name, name, sizeof name);
    return refuse(refusal, REFUSAL_IMA_LOG,
                  "entry %llu has a %s digest, which is not believed: boot with ima_hash=sha256",
                  number, strcmp(name, "sha1") == 0 ? "SHA-1" : name);
}

/* The first entry says on which boot the rest rests; a second such entry comes from a kernel that
 * was started by kexec, past the firmware and its measurements. */
static enum status boot_aggregate_note(struct ima_state *state, const struct ima_entry *entry,
                                       struct refusal *refusal)
{
    bool is_boot_aggregate = view_equal(entry->path, view_string(boot_aggregate_path));

    if (state->count > 0) {
        return is_boot_aggregate
                   ? refuse(refusal, REFUSAL_IMA_LOG,
                            "entry %llu is a second boot_aggregate: another kernel was started by "
                            "kexec",
                            (unsigned long long)state->count + 1)
                   : STATUS_OK;
    }
    if (!is_boot_aggregate || entry->violation ||
        digest_of_view(entry->file_digest, &state->boot_aggregate) != STATUS_OK) {
        return refuse(refusal, REFUSAL_IMA_LOG, "the first entry is no SHA-256 boot_aggregate%s",
                      is_boot_aggregate ? ": boot with ima_hash=sha256" : "");
    }
    return STATUS_OK;
}

/* The entries up to `last`, which the replay has read before. */
static enum status entries_visit(struct view log, uint64_t first, uint64_t last,
                                 ima_visitor visitor, void *context, struct refusal *refusal)
{
    struct reader reader = reader_of(log);

    for (uint64_t number = first; number <= last; number++) {
        struct ima_entry entry;

        TRY(ima_entry_read(&reader, &entry));
        TRY(visitor(context, number, &entry, refusal));
    }
    return STATUS_OK;
}

enum status ima_replay(struct ima_state *state, struct view log, const struct digest *quoted_pcr10,
                       ima_visitor visitor, void *context, struct refusal *refusal)
{
    struct ima_state now = *state;
    struct reader reader = reader_of(log);

    if (log.size > IMA_LOG_SIZE_MAX) {
        return refuse(refusal, REFUSAL_TOO_LARGE, "an IMA log of %zu bytes, at most %d", log.size,
                      IMA_LOG_SIZE_MAX);
    }
    if (log.size == 0 && now.count == 0) {
        return refuse(refusal, REFUSAL_IMA_LOG, "no IMA log was shown");
    }
    while (now.count == 0 || !digest_equal(&now.aggregate, quoted_pcr10)) {
        struct ima_entry entry;
        struct digest digest;
        enum status status;

        if (reader.left == 0) {
            return refuse(refusal, REFUSAL_IMA_LOG,
                          "none of its %llu entries leads to the quoted PCR 10 (%s)",
                          (unsigned long long)now.count, hex_short(digest_view(quoted_pcr10)).text);
        }
        if (now.count >= IMA_ENTRY_COUNT_MAX) {
            return refuse(refusal, REFUSAL_TOO_LARGE, "more than %d IMA entries",
                          IMA_ENTRY_COUNT_MAX);
        }
        status = ima_entry_read(&reader, &entry);
        if (status != STATUS_OK) {
            return unreadable(status, now.count + 1, &entry, refusal);
        }
        TRY(boot_aggregate_note(&now, &entry, refusal));
        digest = ima_entry_digest(&entry);
        pcr_extend(&now.aggregate, &digest);
        now.count++;
    }
    if (visitor) {
        TRY(entries_visit(log, state->count + 1, now.count, visitor, context, refusal));
    }
    *state = now;
    return STATUS_OK;
}

struct digest ima_boot_aggregate(const struct pcr_bank *bank)
{
    return pcr_bank_digest(bank, PCR_MASK_BOOT);
}
