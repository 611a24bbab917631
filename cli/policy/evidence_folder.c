#include "cli/policy/evidence_folder.h"

#include "lib/attest/tpm_structures.h"
#include "lib/client/base/files.h"
#include "lib/policy/node_files.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

enum { PART_SIZE_MAX = 64 * 1024, SOFTWARE_SIZE_MAX = 4 << 20 };

void evidence_folder_free(struct evidence_folder *folder)
{
    bytes_free(&folder->event_log);
    bytes_free(&folder->ima_log);
    bytes_free(&folder->quote);
    bytes_free(&folder->signature);
    bytes_free(&folder->ak_public);
    bytes_free(&folder->qualifying);
    bytes_free(&folder->pcr_values);
    bytes_free(&folder->ek_public);
    bytes_free(&folder->ek_certificate);
    bytes_free(&folder->ek_issuers);
    bytes_free(&folder->software);
}

/* `other`: a second name, or NULL. */
struct part {
    const char *name, *other;
    size_t size_max;
    bool may_be_missing;
    size_t offset; /* of its content in a struct evidence_folder */
};

#define PART(member) offsetof(struct evidence_folder, member)
static const struct part parts[] = {
    {"quote/quote.attest", NULL, PART_SIZE_MAX, false, PART(quote)},
    {"quote/quote.sig", NULL, PART_SIZE_MAX, false, PART(signature)},
    {"quote/ak.tpmt", NULL, PART_SIZE_MAX, false, PART(ak_public)},
    {"quote/qualifying.bin", NULL, PART_SIZE_MAX, false, PART(qualifying)},
    {"quote/pcrs_quoted.bin", NULL, PART_SIZE_MAX, false, PART(pcr_values)},
    {"quote/ek.tpmt", "quote/ek_rsa.tpmt", PART_SIZE_MAX, true, PART(ek_public)},
    {"quote/ek.crt", "quote/ek_rsa.crt", PART_SIZE_MAX, true, PART(ek_certificate)},
    {"quote/ek_issuers.crt", NULL, PART_SIZE_MAX, true, PART(ek_issuers)},
    {"eventlog.bin", NULL, EVENT_LOG_SIZE_MAX, true, PART(event_log)},
    {"ima.bin", NULL, IMA_LOG_SIZE_MAX, true, PART(ima_log)},
    {NODE_SOFTWARE_NAME, NULL, SOFTWARE_SIZE_MAX, true, PART(software)},
};

static struct bytes *part_of(struct evidence_folder *folder, const struct part *part)
{
    return (struct bytes *)((char *)folder + part->offset);
}

static enum exit_code part_load(const struct cli *cli, const char *path, const struct part *part,
                                struct evidence_folder *folder)
{
    char file[PATH_MAX];
    struct stat info;

    (void)snprintf(file, sizeof file, "%s/%s", path, part->name);
    if (part->other && !file_exists(file)) {
        (void)snprintf(file, sizeof file, "%s/%s", path, part->other);
    }
    if (part->may_be_missing && !file_exists(file)) {
        return EXIT_DONE;
    }
    /* Whoever opens a FIFO waits for its writer. */
    if (stat(file, &info) == 0 && !S_ISREG(info.st_mode)) {
        return report(cli, EXIT_FAILED, "", "%s is not a regular file", file);
    }
    return file_load(&cli->client, file, part->size_max, part_of(folder, part));
}

enum exit_code evidence_folder_read_quote(const struct cli *cli, const char *where,
                                          struct evidence_folder *folder)
{
    struct tpm_quote_info info;

    for (size_t i = 0; i < ARRAY_SIZE(parts); i++) {
        if (!parts[i].may_be_missing && part_of(folder, &parts[i])->size == 0) {
            return report(cli, EXIT_FAILED, "", "%s: %s is empty", where, parts[i].name);
        }
    }
    if (tpm_quote_info_parse(bytes_view(&folder->quote), &info) != STATUS_OK) {
        return report(cli, EXIT_FAILED, "", "%s: quote/quote.attest is not a TPM quote", where);
    }
    /* That there is one selection, and of which bank, is for the appraisal to judge. */
    for (size_t i = 0; i < info.selection_count; i++) {
        folder->pcr_mask |= info.selections[i].pcr_mask;
    }
    folder->firmware = info.firmware;
    return EXIT_DONE;
}

enum exit_code evidence_folder_load(const struct cli *cli, const char *path,
                                    struct evidence_folder *ret_folder)
{
    OWN(evidence_folder) struct evidence_folder folder = {0};

    for (size_t i = 0; i < ARRAY_SIZE(parts); i++) {
        CLI_TRY(part_load(cli, path, &parts[i], &folder));
    }
    CLI_TRY(evidence_folder_read_quote(cli, path, &folder));
    *ret_folder = TAKE(folder);
    return EXIT_DONE;
}

enum exit_code evidence_or_log_load(const struct cli *cli, const char *path,
                                    struct evidence_folder *ret_folder)
{
    struct stat info;

    if (stat(path, &info) == 0 && S_ISDIR(info.st_mode)) {
        return evidence_folder_load(cli, path, ret_folder);
    }
    *ret_folder = (struct evidence_folder){0};
    return file_load(&cli->client, path, EVENT_LOG_SIZE_MAX, &ret_folder->event_log);
}

enum exit_code evidence_folder_of_view(const struct cli *cli, const char *name,
                                       const struct evidence_view *evidence, struct view qualifying,
                                       struct evidence_folder *ret_folder)
{
    OWN(evidence_folder) struct evidence_folder folder = {0};
    const struct {
        struct view from;
        struct bytes *to;
    } copies[] = {
        {evidence->ek_certificate, &folder.ek_certificate},
        {evidence->ek_issuers, &folder.ek_issuers},
        {evidence->ek_public, &folder.ek_public},
        {evidence->ak_public, &folder.ak_public},
        {evidence->quote, &folder.quote},
        {evidence->signature, &folder.signature},
        {evidence->event_log, &folder.event_log},
        {evidence->ima_log, &folder.ima_log},
        {evidence->pcr_values, &folder.pcr_values},
        {qualifying, &folder.qualifying},
    };
    char where[PATH_MAX];

    for (size_t i = 0; i < ARRAY_SIZE(copies); i++) {
        CLI_TRY(cli_check(cli, "save the evidence", bytes_copy(copies[i].from, copies[i].to)));
    }
    (void)snprintf(where, sizeof where, "what %s shows", name);
    CLI_TRY(evidence_folder_read_quote(cli, where, &folder));
    *ret_folder = TAKE(folder);
    return EXIT_DONE;
}

enum exit_code evidence_folder_check_new(const struct cli *cli, const char *path)
{
    const struct dirent *entry;
    bool is_empty = true;
    DIR *folder = opendir(path);

    if (!folder) {
        return errno == ENOENT ? EXIT_DONE
                               : report(cli, EXIT_FAILED, "", "cannot use %s as a directory: %s",
                                        path, strerror(errno));
    }
    while (is_empty && (entry = readdir(folder))) {
        is_empty = strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0;
    }
    (void)closedir(folder);
    return is_empty ? EXIT_DONE
                    : report(cli, EXIT_FAILED, "name a new directory", "%s is not empty", path);
}

enum exit_code evidence_folder_store(const struct cli *cli, const char *path,
                                     const struct evidence_folder *folder)
{
    char file[PATH_MAX];

    CLI_TRY(evidence_folder_check_new(cli, path));
    CLI_TRY(folder_make(&cli->client, path));
    (void)snprintf(file, sizeof file, "%s/quote", path);
    CLI_TRY(folder_make(&cli->client, file));
    for (size_t i = 0; i < ARRAY_SIZE(parts); i++) {
        const struct part *part = &parts[i];
        struct bytes content = *part_of((struct evidence_folder *)(uintptr_t)folder, part);

        if (content.size > 0 || !part->may_be_missing) {
            (void)snprintf(file, sizeof file, "%s/%s", path, part->name);
            CLI_TRY(file_create(&cli->client, file, 0600, bytes_view(&content)));
        }
    }
    return EXIT_DONE;
}

struct evidence_view evidence_folder_view(const struct evidence_folder *folder)
{
    return (struct evidence_view){
        .ek_certificate = bytes_view(&folder->ek_certificate),
        .ek_issuers = bytes_view(&folder->ek_issuers),
        .ek_public = bytes_view(&folder->ek_public),
        .ak_public = bytes_view(&folder->ak_public),
        .quote = bytes_view(&folder->quote),
        .signature = bytes_view(&folder->signature),
        .event_log = bytes_view(&folder->event_log),
        .ima_log = bytes_view(&folder->ima_log),
        .pcr_values = bytes_view(&folder->pcr_values),
    };
}

enum exit_code evidence_folder_sort_certificates(const struct cli *cli,
                                                 struct evidence_folder *folder,
                                                 struct certificate_list *known)
{
    OWN(certificate_list) struct certificate_list own = {0};
    struct view certificate;
    enum status status = folder->ek_issuers.size
                             ? certificate_list_parse(known, bytes_view(&folder->ek_issuers))
                             : STATUS_OK;

    if (status != STATUS_OK) {
        return report(cli, EXIT_FAILED, "", "quote/ek_issuers.crt %s",
                      certificate_list_error(status));
    }
    /* What is no certificate, or another key's, is for the appraisal to refuse. */
    if (certificate_list_parse(&own, bytes_view(&folder->ek_certificate)) != STATUS_OK) {
        return EXIT_DONE;
    }
    certificate = ek_certificate_find(&own, bytes_view(&folder->ek_public));
    certificate = certificate.size ? certificate : own.items[0];
    status = certificate_list_parse(known, bytes_view(&folder->ek_certificate));
    bytes_free(&folder->ek_certificate);
    bytes_free(&folder->ek_issuers);
    if (status == STATUS_OK) {
        status = bytes_copy(certificate, &folder->ek_certificate);
    }
    if (status == STATUS_OK) {
        status = ek_issuers_select(certificate, known, &folder->ek_issuers);
    }
    return cli_check(cli, "read the certificates", status);
}

static enum status demand_check(const struct evidence_folder *folder,
                                const struct evidence_demand *demand, bool wants_ek,
                                struct refusal *ret_refusal)
{
    uint32_t unquoted = demand->pcr_mask & ~folder->pcr_mask;
    bool has_ek = folder->ek_public.size && folder->ek_certificate.size;
    const char *missing = unquoted                                       ? "PCRs "
                          : demand->event_log && !folder->event_log.size ? "an event log"
                          : demand->ima_log && !folder->ima_log.size     ? "an IMA log"
                          : wants_ek && !has_ek ? "an endorsement key and its certificate"
                                                : NULL;

    if (!missing) {
        return STATUS_OK;
    }
    *ret_refusal = (struct refusal){.code = REFUSAL_NONE};
    (void)snprintf(ret_refusal->detail, sizeof ret_refusal->detail,
                   "the evidence does not show %s%s", missing,
                   unquoted ? pcr_names(unquoted).text : "");
    return STATUS_NOT_FOUND;
}

enum status evidence_folder_appraise(const struct evidence_folder *folder,
                                     const struct reference_set *set, const struct ek_trust *trust,
                                     struct appraisal *ret_appraisal, struct refusal *ret_refusal)
{
    static const struct pcr_policy nothing_more;
    const struct references references = {.enforced = {1, {set}}};
    struct evidence_view evidence = evidence_folder_view(folder);
    struct evidence_demand demand = appraisal_demand(&nothing_more, &references);
    const struct ek_trust ek = trust ? *trust : (struct ek_trust){.now_s = now_s()};
    struct appraisal appraisal;
    struct tpm_public ak;

    if (tpm_public_parse(evidence.ak_public, &ak) != STATUS_OK) {
        return refuse(ret_refusal, REFUSAL_AK_ATTRIBUTES, "quote/ak.tpmt is not a TPMT_PUBLIC");
    }
    TRY(demand_check(folder, &demand, ek.ca_count > 0, ret_refusal));
    return appraisal_run(&evidence,
                         &(struct appraisal_inputs){
                             .policy = &nothing_more,
                             .references = references,
                             .more_pcrs = folder->pcr_mask & ~demand.pcr_mask,
                             .qualifying = bytes_view(&folder->qualifying),
                             .ak_trust = ek.ca_count ? AK_TRUST_BY_EK : AK_TRUST_BY_NAME,
                             .cas = ek.cas,
                             .ca_count = ek.ca_count,
                             .accepts_expired_ek = ek.accepts_expired,
                             .expected_ak = &ak.name,
                             .now_s = ek.now_s,
                         },
                         ret_appraisal ? ret_appraisal : &appraisal, ret_refusal);
}
