#include "appliance/host/nic_survey.h"

#include "lib/appliance/sysfs.h"

#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void nic_survey_take(const char *root, struct nic_survey *ret_survey)
{
    char pattern[PATH_MAX];
    glob_t found = {0};

    (void)snprintf(pattern, sizeof pattern, "%s/sys/class/net/{eth,nic}*", root);
    (void)glob(pattern, GLOB_BRACE, NULL, &found);
    ret_survey->count = 0;
    for (size_t i = 0; i < found.gl_pathc && ret_survey->count < HOST_NIC_COUNT_MAX; i++) {
        const char *directory = found.gl_pathv[i], *name = strrchr(directory, '/') + 1;
        struct surveyed_nic *nic = &ret_survey->nics[ret_survey->count];

        if (strchr(name, '.') ||
            (!setting_mac_read(sysfs_line(directory, "bonding_slave/perm_hwaddr").text, nic->mac) &&
             !setting_mac_read(sysfs_line(directory, "address").text, nic->mac))) {
            continue;
        }
        (void)snprintf(nic->name, sizeof nic->name, "%s", name);
        nic->link = nic_link_read(directory);
        nic->errors = sysfs_number(directory, "statistics/rx_errors") +
                      sysfs_number(directory, "statistics/tx_errors");
        ret_survey->count++;
    }
    globfree(&found);
}

const char *nic_link_name(enum nic_link link)
{
    static const char *const names[] = {[NIC_UNUSED] = "unused",
                                        [NIC_NO_LINK] = "no-link",
                                        [NIC_NO_LACP] = "no-lacp",
                                        [NIC_UP] = "up"};

    return names[link];
}

static const struct surveyed_nic *nic_find(const struct nic_survey *survey,
                                           const struct host_interface *interface)
{
    for (size_t i = 0; interface->kind == INTERFACE_NIC && i < survey->count; i++) {
        const struct surveyed_nic *nic = &survey->nics[i];

        if (interface->is_named ? memcmp(nic->mac, interface->mac, MAC_SIZE) == 0
                                : strcmp(nic->name, interface->name) == 0) {
            return nic;
        }
    }
    return NULL;
}

static void mismatch_find(const struct nic_survey *survey, const struct host_network *network,
                          size_t index, char *ret_text)
{
    const struct host_interface *interface = &network->interfaces[index];
    const struct surveyed_nic *nic = nic_find(survey, interface);

    if (!nic && interface->is_named) {
        (void)snprintf(ret_text, NIC_SENTENCE_SIZE,
                       "this machine has no NIC with the MAC of %s, %s", interface->name,
                       mac_show(interface->mac).text);
    }
    /* The kernel numbers the NICs without gaps, and this boot may have renamed the one in question.
     */
    if (!nic && !interface->is_named && strtoul(interface->name + 3, NULL, 10) >= survey->count) {
        (void)snprintf(ret_text, NIC_SENTENCE_SIZE,
                       "this machine has no NIC %s (it has %zu, counted from eth0)",
                       interface->name, survey->count);
    }
    for (size_t i = 0; nic && i < index; i++) {
        if (nic_find(survey, &network->interfaces[i]) == nic) {
            (void)snprintf(ret_text, NIC_SENTENCE_SIZE, "%s and %s are the same NIC",
                           network->interfaces[i].name, interface->name);
        }
    }
}

static bool bond_has_link(const struct nic_survey *survey, const struct host_network *network,
                          int master)
{
    if (master == INTERFACE_NONE || network->interfaces[master].kind != INTERFACE_BOND) {
        return false;
    }
    for (size_t i = 0; i < network->interface_count; i++) {
        const struct surveyed_nic *nic = nic_find(survey, &network->interfaces[i]);

        if (network->interfaces[i].master == master && nic && nic->link >= NIC_NO_LACP) {
            return true;
        }
    }
    return false;
}

struct nic_findings nic_survey_judge(const struct nic_survey *survey,
                                     const struct host_network *network)
{
    struct nic_findings findings = {"", "", ""};

    /* The first interfaces matter most, so their findings overwrite those of the others. */
    for (size_t i = network->interface_count; i-- > 0;) {
        const struct host_interface *interface = &network->interfaces[i];
        const struct surveyed_nic *nic = nic_find(survey, interface);

        if (interface->kind == INTERFACE_NIC) {
            mismatch_find(survey, network, i, findings.mismatch);
        }
        if (nic && (nic->link == NIC_NO_LINK || nic->link == NIC_NO_LACP)) {
            (void)snprintf(bond_has_link(survey, network, interface->master) ? findings.weakness
                                                                             : findings.outage,
                           NIC_SENTENCE_SIZE, "%s (%s) %s", nic->name, mac_show(nic->mac).text,
                           nic->link == NIC_NO_LINK ? "has no link"
                                                    : "gets no LACP frames from its switch");
        }
    }
    return findings;
}
