#include "lib/policy/policy_remedy.h"

#include "lib/attest/event_description.h"
#include "lib/base/sha256.h"

#include <stdio.h>
#include <string.h>

enum { DIGEST_LENGTH = 2 * SHA256_SIZE, TYPE_LENGTH_MAX = 40 };

static bool begins_with_digest(const char *text)
{
    return strspn(text, "0123456789abcdef") == DIGEST_LENGTH;
}

static bool is_digest(const char *text)
{
    return begins_with_digest(text) && !text[DIGEST_LENGTH];
}

/* The subject is the path as a policy's text wants it, if it was not cut short. */
static bool path_remedy(const char *form, const struct finding *finding, char *ret_line)
{
    size_t length = strlen(finding->subject);
    bool is_cut = length >= 3 && strcmp(finding->subject + length - 3, "...") == 0;

    return !is_cut &&
           snprintf(ret_line, REMEDY_SIZE, "%s = %s", form, finding->subject) < REMEDY_SIZE;
}

static bool file_remedy(const struct finding *finding, char *ret_line)
{
    char form[FINDING_VALUE_SIZE + 8];

    /* Zeroes are no digest, but what IMA writes of a file that it could not read. */
    if (!finding->seen[strspn(finding->seen, "0")]) {
        return finding->subject[0] == '/' && path_remedy("except_file", finding, ret_line);
    }
    (void)snprintf(form, sizeof form, "file %s", finding->seen);
    return is_digest(finding->seen) && path_remedy(form, finding, ret_line);
}

static bool event_remedy(const struct finding *finding, char *ret_line)
{
    char type[TYPE_LENGTH_MAX + 1];
    unsigned number, pcr;

    if (is_digest(finding->seen) && strcmp(finding->expected, "nothing") != 0) {
        (void)snprintf(ret_line, REMEDY_SIZE, "or = %s", finding->seen);
        return true;
    }
    /* One event more; behind its digest it may say that another kind of event was expected. As an
     * option, so that hosts without it are accepted as before. */
    if (!begins_with_digest(finding->seen) ||
        sscanf(finding->subject, "event %u, PCR %u, %40[A-Z0-9_x]", &number, &pcr, type) != 3) {
        return false;
    }
    (void)snprintf(ret_line, REMEDY_SIZE, "event %u %s optional = %.*s", pcr, type, DIGEST_LENGTH,
                   finding->seen);
    return true;
}

static bool secure_boot_remedy(const struct finding *finding, char *ret_line)
{
    /* How the subject begins, and the key. Of dbx no digest is seen. */
    static const char *const pins[][2] = {
        {"PK", "pk"},
        {"KEK", "kek"},
        {"db", "db"},
        {"what an image was verified with", "authority"},
        {SHIM_STATE_PREFIX, "authority"},
        {"event ", "other"},
    };

    for (size_t i = 0; is_digest(finding->seen) && i < ARRAY_SIZE(pins); i++) {
        if (view_begins_with(view_string(finding->subject), pins[i][0])) {
            (void)snprintf(ret_line, REMEDY_SIZE, "%s = %s", pins[i][1], finding->seen);
            return true;
        }
    }
    return false;
}

bool policy_remedy(enum refusal_code code, const struct finding *finding,
                   char ret_line[REMEDY_SIZE])
{
    unsigned pcr;

    if (code == REFUSAL_FILE_NOT_ALLOWED) {
        return file_remedy(finding, ret_line);
    }
    if (code == REFUSAL_IMA_VIOLATION) {
        return finding->subject[0] == '/' && path_remedy("except_violation", finding, ret_line);
    }
    if (code == REFUSAL_EVENT_UNEXPECTED) {
        return event_remedy(finding, ret_line);
    }
    if (code == REFUSAL_SECURE_BOOT) {
        return secure_boot_remedy(finding, ret_line);
    }
    if (code == REFUSAL_PCR_NOT_ALLOWED && sscanf(finding->subject, "PCR %u", &pcr) == 1) {
        (void)snprintf(ret_line, REMEDY_SIZE, "pcr %u = %s", pcr, finding->seen);
        return true;
    }
    if (code == REFUSAL_FIRMWARE) {
        (void)snprintf(ret_line, REMEDY_SIZE, "firmware = %s", finding->seen);
        return true;
    }
    return false;
}
