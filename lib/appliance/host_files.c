#include "lib/appliance/host_files.h"

#include "lib/appliance/host_network.h"
#include "lib/appliance/init_link.h"
#include "lib/base/net/ip.h"
#include "lib/base/text.h"
#include "lib/perimeter/memory_text.h"
#include "lib/perimeter/root.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define LOGINS_DIRECTORY "store-logins"

enum { TEXT_SIZE_MAX = 256 << 10 };

struct rendering {
    struct host_settings settings;
    const struct image_identity *image;
    const struct dhcp_lease *lease;
    host_file_sink sink;
    void *argument;
};

/* --- the network, names and time --- */

static void network_write(const struct rendering *rendering, struct writer *text)
{
    struct host_network network;
    struct setting_fault fault;

    ASSERT(host_network_plan(&rendering->settings, &network, &fault) == STATUS_OK);
    host_network_write(&network, text);
}

static void resolver_write(const struct rendering *rendering, struct writer *text)
{
    const unsigned count = rendering->settings.counts[SETTING_NAME_SERVERS];

    writer_format(text, "options timeout:2\n");
    for (unsigned i = 0; i < count; i++) {
        writer_format(text, "nameserver %s\n",
                      host_settings_word(&rendering->settings, SETTING_NAME_SERVERS, i).text);
    }
    for (size_t i = 0; count == 0 && rendering->lease && i < DHCP_NAME_SERVER_COUNT; i++) {
        const struct ip_address server = dhcp_address_of(rendering->lease->name_servers[i]);

        if (server.size != 0) {
            writer_format(text, "nameserver %s\n", ip_address_show(&server).text);
        }
    }
}

static void hosts_write(const struct rendering *rendering, struct writer *text)
{
    writer_format(text, "127.0.0.1 localhost\n::1 localhost\n");
    for (unsigned i = 0; i < rendering->settings.counts[SETTING_HOSTS]; i++) {
        const struct setting_word entry =
            host_settings_word(&rendering->settings, SETTING_HOSTS, i);

        writer_format(text, "%s %s\n", entry.right, entry.left);
    }
}

/*
 * Until the clock is set, it is the operator's, so the dates of a certificate would prove nothing.
 * NTS cannot prevent that an answer is held back. That shifts the time by half of the delay, so
 * answers that take more than three seconds are dropped. Growing delays also fake a rate, from
 * which chronyd extrapolates, so it may step the clock only once.
 */
static void nts_write(const struct nts_pin *pin, struct writer *text)
{
    writer_format(text, "authselectmode require\nnosystemcert\nntstrustedcerts /etc/nts-ca.pem\n"
                        "nocerttimecheck 1\nmakestep 1 1\n");
    for (unsigned i = 0; i < pin->count; i++) {
        writer_format(text, "server %s iburst nts ntsport %u maxdelay 3\n", pin->servers[i].host,
                      pin->servers[i].port);
    }
}

/* chronyd is only a client, takes no commands, and stores nothing. With rtcsync, it tells the
 * kernel when the clock is synchronized, which init relies on. */
static void chrony_write(const struct rendering *rendering, struct writer *text)
{
    writer_format(text,
                  "port 0\ncmdport 0\nbindcmdaddress /\npidfile /run/chrony/chronyd.pid\n"
                  "rtcsync\nmaxdrift %d\nmaxslewrate %d\n",
                  HOST_CLOCK_DRIFT_MAX_PPM, HOST_CLOCK_SLEW_MAX_PPM);
    if (rendering->image->nts.count > 0) {
        nts_write(&rendering->image->nts, text);
        return;
    }
    writer_format(text, "makestep 1 3\n");
    for (unsigned i = 0; i < rendering->settings.counts[SETTING_TIME_SERVERS]; i++) {
        writer_format(text, "server %s iburst\n",
                      host_settings_word(&rendering->settings, SETTING_TIME_SERVERS, i).text);
    }
}

/* --- the services --- */

static void key_write(const struct host_settings *settings, enum host_setting setting,
                      struct writer *text)
{
    const struct setting_rule *rule = setting_rule_of(setting);
    const char *quote = rule->form == SETTING_IS_NUMBER ? "" : "\"";

    if (rule->form == SETTING_IS_FILE) {
        writer_format(text, "%s = \"" HOST_ETC_DIRECTORY "/%s\"\n", rule->name, rule->name);
        return;
    }
    writer_format(text, "%s = %s", rule->name, rule->count_max > 1 ? "{" : "");
    for (unsigned i = 0; i < settings->counts[setting]; i++) {
        writer_format(text, "%s%s%s%s", i > 0 ? ", " : "", quote,
                      host_settings_word(settings, setting, i).text, quote);
    }
    writer_format(text, "%s\n", rule->count_max > 1 ? "}" : "");
}

static void service_write(const struct rendering *rendering, unsigned service, struct writer *text)
{
    char perimeter[PERIMETER_ID_TEXT_SIZE];

    perimeter_id_print(&rendering->image->perimeter_id, perimeter);
    writer_format(text, "perimeter = \"%s\"\n", perimeter);
    for (enum host_setting setting = 0; setting < SETTING_COUNT; setting++) {
        if ((setting_rule_of(setting)->flags & service) &&
            rendering->settings.counts[setting] > 0) {
            key_write(&rendering->settings, setting, text);
        }
    }
}

static void launcher_write(const struct rendering *rendering, struct writer *text)
{
    service_write(rendering, SETTING_FOR_LAUNCHER, text);
    writer_format(
        text, "agent = {\"/usr/sbin/nodeagent\"}\nagent-user = \"tccp\"\nqemu-messages = false\n"
              "agent-config = \"" HOST_ETC_DIRECTORY "/" HOST_FILE_AGENT "\"\n");
    /* The launcher lowers this to what the machine can spare. */
    if (rendering->settings.counts[SETTING_MEMORY_MIB_MAX] == 0) {
        writer_format(text, "memory-mib-max = %" PRIu32 "\n", UINT32_MAX);
    }
}

static void minimums_write(const struct image_identity *image, struct writer *text)
{
    writer_format(text, "epoch-min = %" PRIu64 "\n", image->epoch_min);
    if (image->succession_pin.number > 0) {
        writer_format(text, "succession-pin = \"%s\"\n",
                      succession_pin_show(image->succession_pin).text);
    }
}

static void agent_write(const struct rendering *rendering, struct writer *text)
{
    service_write(rendering, SETTING_FOR_AGENT, text);
    writer_format(text, "require-verity = true\nrecord-tenants = true\n");
    writer_format(text, "volume-pin = \"/run/tccp/volume-pin\"\n");
    minimums_write(rendering->image, text);
}

static void tcd_write(const struct rendering *rendering, struct writer *text)
{
    service_write(rendering, SETTING_FOR_TCD, text);
    minimums_write(rendering->image, text);
    writer_format(text, "member = \"%s\"\n",
                  host_settings_word(&rendering->settings, SETTING_NAME, 0).text);
    writer_format(text, "image-store-logins = \"" HOST_ETC_DIRECTORY "/" LOGINS_DIRECTORY "\"\n");
}

/* --- all files --- */

static enum status copies_render(const struct rendering *rendering)
{
    const struct host_settings *settings = &rendering->settings;
    char path[sizeof LOGINS_DIRECTORY + HOST_WORD_SIZE];

    for (enum host_setting setting = 0; setting < SETTING_COUNT; setting++) {
        const struct setting_rule *rule = setting_rule_of(setting);

        if (rule->form == SETTING_IS_FILE && settings->counts[setting] > 0) {
            TRY(rendering->sink(rendering->argument, rule->name,
                                host_settings_value(settings, setting, 0),
                                (rule->flags & SETTING_SECRET) != 0));
        }
    }
    for (unsigned i = 0; i < settings->counts[SETTING_IMAGE_STORE_LOGINS]; i++) {
        const struct setting_word name =
            host_settings_word(settings, SETTING_IMAGE_STORE_LOGINS, i);
        struct reader login =
            reader_of(host_settings_value(settings, SETTING_IMAGE_STORE_LOGINS, i));

        (void)reader_view(&login, strlen(name.left) + 1);
        (void)snprintf(path, sizeof path, LOGINS_DIRECTORY "/%s", name.left);
        TRY(rendering->sink(rendering->argument, path, reader_rest(&login), true));
    }
    return STATUS_OK;
}

static enum status texts_render(const struct rendering *rendering)
{
    const bool has_nts = rendering->image->nts.count > 0;
    const struct {
        const char *name;
        enum host_setting needs;
        void (*write)(const struct rendering *rendering, struct writer *text);
    } files[] = {
        {HOST_FILE_NETWORK, SETTING_ADDRESSES, network_write},
        {"resolv.conf", SETTING_ADDRESSES, resolver_write},
        {"hosts", SETTING_ADDRESSES, hosts_write},
        {HOST_FILE_CHRONY, has_nts ? SETTING_ADDRESSES : SETTING_TIME_SERVERS, chrony_write},
        {HOST_FILE_AGENT, SETTING_COORDINATORS, agent_write},
        {HOST_FILE_LAUNCHER, SETTING_COORDINATORS, launcher_write},
        {HOST_FILE_TCD, SETTING_BUNDLE, tcd_write},
    };

    for (size_t i = 0; i < ARRAY_SIZE(files); i++) {
        OWN(writer) struct writer text = writer_new(TEXT_SIZE_MAX);

        if (rendering->settings.counts[files[i].needs] > 0) {
            files[i].write(rendering, &text);
            TRY(text.status);
            TRY(rendering->sink(rendering->argument, files[i].name,
                                (struct view){text.data, text.size}, false));
        }
    }
    return STATUS_OK;
}

enum status host_files_render(struct view config, const struct image_identity *image,
                              const struct dhcp_lease *lease, host_file_sink sink, void *argument,
                              char *ret_sentence)
{
    struct rendering rendering = {
        .image = image, .lease = lease, .sink = sink, .argument = argument};
    struct setting_fault fault;
    enum status status = host_settings_parse(config, image->role, &rendering.settings, &fault);

    if (status != STATUS_OK) {
        const bool has_key = fault.setting != SETTING_COUNT;

        (void)snprintf(ret_sentence, INIT_SENTENCE_SIZE, "the configuration is invalid%s%s: %s",
                       has_key ? " at " : "", has_key ? setting_rule_of(fault.setting)->name : "",
                       fault.text);
        return status;
    }
    status = copies_render(&rendering);
    if (status == STATUS_OK) {
        status = texts_render(&rendering);
    }
    if (status != STATUS_OK) {
        (void)snprintf(ret_sentence, INIT_SENTENCE_SIZE,
                       "the configuration's files cannot be written: %s", status_text(status));
    }
    return status;
}
