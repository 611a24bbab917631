#include "lib/appliance/image_identity.h"

#include "lib/perimeter/memory_text.h"
#include "lib/perimeter/root.h"

#include <stdlib.h>
#include <string.h>

enum { VALUE_SIZE = 80, NUMBER_DIGITS_MAX = 18, NTS_DEFAULT_PORT = 4460 };

#define DIGITS "0123456789"
#define HOST_CHARACTERS "abcdefghijklmnopqrstuvwxyz.-" DIGITS
#define VALUE_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ._+~-" DIGITS

/* Finds the only word that begins with `key`, and copies the rest of it. */
static bool word_find(struct view text, const char *key, char *ret_value, size_t size)
{
    const size_t key_size = strlen(key);
    unsigned count = 0;

    for (size_t start = 0, end = 0; start < text.size; start = ++end) {
        while (end < text.size && text.data[end] > ' ') {
            end++;
        }
        if (!view_begins_with((struct view){text.data + start, end - start}, key)) {
            continue;
        }
        if (count++ > 0 || end - start - key_size >= size) {
            return false;
        }
        memset(ret_value, 0, size);
        memcpy(ret_value, text.data + start + key_size, end - start - key_size);
    }
    return count == 1 && ret_value[0];
}

static bool value_find(struct view text, const char *key, char *ret_value, size_t size)
{
    return word_find(text, key, ret_value, size) && !ret_value[strspn(ret_value, VALUE_CHARACTERS)];
}

static bool value_is(struct view text, const char *key, const char *wanted)
{
    char value[VALUE_SIZE];

    return value_find(text, key, value, sizeof value) && strcmp(value, wanted) == 0;
}

static bool number_find(struct view text, const char *key, uint64_t *ret_number)
{
    char value[NUMBER_DIGITS_MAX + 1];

    if (!value_find(text, key, value, sizeof value) || value[strspn(value, DIGITS)]) {
        return false;
    }
    *ret_number = strtoull(value, NULL, 10);
    return true;
}

static bool sha256_find(struct view text, const char *key, char *ret_hex)
{
    enum { LENGTH = 2 * SHA256_SIZE };

    return word_find(text, key, ret_hex, LENGTH + 1) && strspn(ret_hex, DIGITS "abcdef") == LENGTH;
}

/* The pin may be absent, but a malformed one must not count as none. */
static bool pin_find(struct view command_line, struct succession_pin *ret_pin)
{
    static const char key[] = "tccp.succession=";
    char value[SUCCESSION_PIN_TEXT_SIZE];

    return !view_contains(command_line, key) ||
           (value_find(command_line, key, value, sizeof value) &&
            succession_pin_parse(view_string(value), ret_pin) == STATUS_OK);
}

static bool nts_server_parse(char *text, struct nts_server *ret_server)
{
    const char *host = strsep(&text, ":");
    const size_t length = strspn(host, HOST_CHARACTERS);
    const unsigned long port = text ? strtoul(text, NULL, 10) : NTS_DEFAULT_PORT;

    if (length == 0 || length >= NTS_HOST_SIZE || host[length] ||
        (text && text[strspn(text, DIGITS)]) || port == 0 || port > UINT16_MAX) {
        return false;
    }
    memcpy(ret_server->host, host, length + 1);
    ret_server->port = (unsigned)port;
    return true;
}

/* Here too, half a pin or a malformed one must not count as none. */
static bool nts_find(struct view command_line, struct nts_pin *pin)
{
    char list[NTS_LIST_SIZE];

    if (!view_contains(command_line, "tccp.nts")) {
        return true;
    }
    if (!word_find(command_line, "tccp.nts=", pin->list, sizeof pin->list) ||
        !sha256_find(command_line, "tccp.nts_ca=", pin->ca_sha256)) {
        return false;
    }
    memcpy(list, pin->list, sizeof list);
    for (char *rest = list; rest; pin->count++) {
        if (pin->count == NTS_SERVER_COUNT_MAX ||
            !nts_server_parse(strsep(&rest, ","), &pin->servers[pin->count])) {
            return false;
        }
    }
    return true;
}

/* A list that cannot be read must not count as a plain build. */
static bool deviations_find(struct view os_release, struct image_identity *image)
{
    char list[sizeof image->deviations];

    if (!view_contains(os_release, "TCCP_DEVIATIONS")) {
        return true;
    }
    if (!word_find(os_release, "TCCP_DEVIATIONS=", list, sizeof list)) {
        return false;
    }
    for (char *rest = list; rest; image->deviation_count++) {
        const char *word = strsep(&rest, ",");
        const size_t length = strspn(word, VALUE_CHARACTERS ":");

        if (image->deviation_count == IMAGE_DEVIATION_COUNT_MAX || length == 0 ||
            length >= IMAGE_DEVIATION_SIZE || word[length]) {
            return false;
        }
        memcpy(image->deviations[image->deviation_count], word, length + 1);
    }
    return true;
}

static bool build_inputs_find(struct view os_release, struct image_identity *image)
{
    if (!view_contains(os_release, "TCCP_RELEASE") && !view_contains(os_release, "TCCP_LOCK") &&
        !view_contains(os_release, "TCCP_DEVIATIONS")) {
        return true;
    }
    return value_find(os_release, "TCCP_RELEASE=", image->release, sizeof image->release) &&
           sha256_find(os_release, "TCCP_LOCK=", image->lock_sha256) &&
           deviations_find(os_release, image);
}

static bool closes_kernel(struct view command_line)
{
    return value_is(command_line, "lockdown=", "confidentiality") &&
           value_is(command_line, "module.sig_enforce=", "1") &&
           value_is(command_line, "ima_appraise=", "enforce") &&
           !view_contains(command_line, "init=");
}

enum status image_identity_parse(struct view os_release, struct view command_line,
                                 struct image_identity *ret_identity)
{
    struct image_identity image = {.role = IMAGE_NODE};
    char perimeter[PERIMETER_ID_TEXT_SIZE];

    image.is_diagnostic = value_is(os_release, "ID=", "tccp-diagnostic-member") ||
                          value_is(os_release, "ID=", "tccp-diagnostic-node");
    if (value_is(os_release,
                 "ID=", image.is_diagnostic ? "tccp-diagnostic-member" : "tccp-member")) {
        image.role = IMAGE_MEMBER;
    } else if (!image.is_diagnostic && !value_is(os_release, "ID=", "tccp-node")) {
        return STATUS_NOT_FOUND;
    }
    image.allows_early_dma = !value_is(command_line, "efi=", "disable_early_pci_dma");
    image.allows_uncleared_memory = !value_is(command_line, "tccp.reset=", "clears_memory");
    if (!value_find(os_release, "VARIANT_ID=", image.variant, sizeof image.variant) ||
        !value_find(os_release, "VERSION_ID=", image.version, sizeof image.version) ||
        !number_find(os_release, "TCCP_TIME=", &image.time_s) ||
        !number_find(command_line, "tccp.epoch=", &image.epoch_min) ||
        !value_find(command_line, "tccp.perimeter=", perimeter, sizeof perimeter) ||
        perimeter_id_parse(perimeter, &image.perimeter_id) != STATUS_OK ||
        !pin_find(command_line, &image.succession_pin) || !nts_find(command_line, &image.nts) ||
        !build_inputs_find(os_release, &image) || !closes_kernel(command_line)) {
        return STATUS_MALFORMED;
    }
    *ret_identity = image;
    return STATUS_OK;
}
