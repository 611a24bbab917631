/*
 * No configuration of a closed host adds a key, a path, a file or a command. The input is used as a
 * record, and also as values that are added to a valid record: each is a key's number, bytes, 0xff.
 */
#include "lib/appliance/host_files.h"
#include "lib/appliance/host_settings.h"
#include "lib/appliance/init_link.h"

#include <regex.h>
#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define NIC "(lo|eth[0-9.]+|(br|nic|bond)[-0-9][-a-z0-9.]*)"
#define IP "[0-9a-fA-F:.]+"
#define SERVER "[A-Za-z0-9:][-A-Za-z0-9:._]*"
#define STRING "\"[^\"\\$# ]+\""

/* Every line that may be rendered, written down independently of the table of keys. */
static const char *const grammars[][2] = {
    {"^network$", "^(link set dev " NIC " (up|addrgenmode none|mtu [0-9]+|master " NIC ")"
                  "|link add link " NIC " name " NIC " type vlan id [0-9]+"
                  "|link add name " NIC " type bridge forward_delay 0"
                  "|address replace " IP "/[0-9]+ dev " NIC "( nodad)?"
                  "|link add name " NIC "( address [0-9a-f:]+)? type bond miimon 100 mode "
                  "(active-backup|802\\.3ad lacp_rate fast xmit_hash_policy layer3\\+4)"
                  "|route replace " IP "/[0-9]+ via " IP "( dev " NIC "( onlink)?)?)$"},
    {"^resolv\\.conf$", "^(options timeout:2|nameserver " IP ")$"},
    {"^hosts$", "^" IP " " SERVER "$"},
    {"^chrony\\.conf$", "^(port 0|cmdport 0|bindcmdaddress /|pidfile /run/chrony/chronyd.pid"
                        "|maxdrift 500|maxslewrate 10000"
                        "|makestep 1 3|rtcsync|server " SERVER " iburst)$"},
    {"^(launcher|nodeagent|tcd)\\.conf$",
     "^(perimeter = \"tccp1-a+\"|epoch-min = 7|log-level = \"(notice|info)\""
     "|agent = [{]\"/usr/sbin/nodeagent\"[}]|agent-user = \"tccp\"|qemu-messages = false"
     "|agent-config = \"/run/etc/nodeagent.conf\"|(require-verity|record-tenants) = true"
     "|volume-pin = \"/run/tccp/volume-pin\""
     "|(bundle|ek-certificate|image-ca|image-store-ca|image-store-logins) = \"/run/etc/[-a-z]+\""
     "|ceph-key-file = \"/run/etc/ceph-key-file\"|(ceph-pool|ceph-user|storage-name) = " STRING
     "|(memory-mib-max|vm-count-max|disk-space-mib|image-cache-mib) = [0-9]+"
     "|(image-patience-s|verifier-threads) = [0-9]+"
     "|(listen|raft-listen|migration-address) = \"[][A-Za-z0-9:._-]+:[0-9]+\""
     "|(member|image-store|image-store-region) = " STRING
     "|(coordinators|networks|image-networks|ceph-monitors) = [{]" STRING "(, " STRING ")*[}])$"},
    {"^(bundle|ek-certificate|image-ca|image-store-ca|secure-boot-keys|ceph-key-file"
     "|store-logins/(nodes|[0-9a-f]{64}))$",
     NULL},
};

static bool matches(size_t row, size_t column, const char *text)
{
    static regex_t compiled[ARRAY_SIZE(grammars)][2];
    static bool is_compiled[ARRAY_SIZE(grammars)][2];

    if (!is_compiled[row][column]) {
        ASSERT(regcomp(&compiled[row][column], grammars[row][column], REG_EXTENDED | REG_NOSUB) ==
               0);
        is_compiled[row][column] = true;
    }
    return regexec(&compiled[row][column], text, 0, NULL, 0) == 0;
}

static enum status file_check(void *argument, const char *name, struct view content,
                              bool is_private)
{
    size_t row = 0;
    char *text, *rest;

    *(bool *)argument = true;
    ASSERT(is_private == (strchr(name, '/') != NULL));
    while (!matches(row, 0, name)) {
        row++;
        ASSERT(row < ARRAY_SIZE(grammars));
    }
    if (grammars[row][1]) {
        text = rest = calloc(1, content.size);
        ASSERT(text);
        memcpy(text, content.data, content.size - 1);
        ASSERT(strlen(text) == content.size - 1);
        while (rest) {
            ASSERT(matches(row, 1, strsep(&rest, "\n")));
        }
        free(text);
    }
    return STATUS_OK;
}

static void record_check(struct view record, enum image_role role)
{
    const struct image_identity image = {.role = role, .epoch_min = 7};
    char sentence[INIT_SENTENCE_SIZE] = "";
    struct host_settings settings;
    struct setting_fault fault;
    bool was_called = false;
    const enum status status =
        host_files_render(record, &image, NULL, file_check, &was_called, sentence);

    ASSERT(status == host_settings_parse(record, role, &settings, &fault));
    ASSERT(was_called == (status == STATUS_OK) && was_called == !*sentence &&
           !strchr(sentence, '\n'));
}

static void values_check(struct view input, enum image_role role)
{
    const char *defaults[SETTING_COUNT] = {[SETTING_NAME] = "h",
                                           [SETTING_OPERATORS] = "0123456789abcdef0123456789abcdef",
                                           [SETTING_ADDRESSES] = "192.0.2.5/24"};
    OWN(writer) struct writer record = writer_new(HOST_SETTINGS_SIZE_MAX);

    defaults[role == IMAGE_NODE ? SETTING_COORDINATORS : SETTING_BUNDLE] = "tc1:7440";
    for (struct reader reader = reader_of(input); reader.left > 1;) {
        const enum host_setting setting = reader_u8(&reader) % SETTING_COUNT;
        const uint8_t *end = memchr(reader.at, 0xff, reader.left);

        host_settings_write(&record, setting,
                            reader_view(&reader, end ? (size_t)(end - reader.at) : reader.left));
        (void)reader_view(&reader, end ? 1 : 0);
        defaults[setting] = NULL;
    }
    for (enum host_setting setting = 0; setting < SETTING_COUNT; setting++) {
        if (defaults[setting]) {
            host_settings_write(&record, setting, view_string(defaults[setting]));
        }
    }
    record_check((struct view){record.data, record.size}, role);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    for (enum image_role role = IMAGE_NODE; role <= IMAGE_MEMBER; role++) {
        record_check((struct view){data, size}, role);
        values_check((struct view){data, size}, role);
    }
    return 0;
}
