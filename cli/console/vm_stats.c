/* `vm stats`. */
#include "cli/common/output.h"
#include "cli/common/vm_command.h"

#include "lib/base/arithmetic.h"
#include "lib/client/vm/usage_rates.h"
#include "lib/client/vm/vm_query.h"

static const struct {
    const char *title, *key;
} counters[USAGE_COUNTER_COUNT] = {
    [USAGE_CPU_MS] = {"cpu", "cpu_ms"},
    [USAGE_DISK_READ] = {"disk read", "disk_read_bytes"},
    [USAGE_DISK_WRITTEN] = {"disk written", "disk_written_bytes"},
    [USAGE_NETWORK_RECEIVED] = {"network received", "network_received_bytes"},
    [USAGE_NETWORK_SENT] = {"network sent", "network_sent_bytes"},
};

static struct size_shown total_show(enum usage_counter counter, uint64_t total)
{
    if (total == USAGE_UNKNOWN) {
        return (struct size_shown){"-"};
    }
    return counter == USAGE_CPU_MS ? usage_time_show(total / 1000) : usage_size_show(total);
}

static enum exit_code table_show(const struct cli *cli, const struct vm_usage *usage)
{
    static const struct column columns[] = {{"RESOURCE", "resource", 0}, {"NOW", "now", 0},
                                            {"AVERAGE", "average", 0},   {"PEAK", "peak", 0},
                                            {"TOTAL", "total", 0},       {NULL, NULL, 0}};
    OWN(value) struct value *rows = value_list();

    for (enum usage_counter counter = 0; counter < USAGE_COUNTER_COUNT; counter++) {
        const struct usage_summary summary = usage_summarize(usage, counter);
        struct value *row = value_object();

        value_set_string(row, "resource", counters[counter].title);
        value_set_string(row, "now", usage_rate_show(usage, counter, summary.now).text);
        value_set_string(row, "average", usage_rate_show(usage, counter, summary.average).text);
        value_set_string(row, "peak", usage_rate_show(usage, counter, summary.peak).text);
        value_set_string(row, "total", total_show(counter, summary.total).text);
        value_add(rows, row);
    }
    CLI_TRY(output_list(cli, rows, columns));
    if (usage->sample_count > 1) {
        note(cli, "Averages and peaks are for the last %s.",
             usage_time_show(usage_period_s(usage)).text);
    } else {
        note(cli, "The node has only just begun to measure. Ask again to see rates.");
    }
    return EXIT_DONE;
}

static void amount_set(struct value *object, enum usage_counter counter, uint64_t amount)
{
    /* Numbers in the output are signed, and no honest node reports more. */
    value_set(object, counters[counter].key,
              amount > INT64_MAX ? value_null() : value_number(amount));
}

static struct value *history_value(const struct vm_usage *usage)
{
    const uint64_t now = now_s();
    struct value *history = value_list();

    for (size_t i = 1; i < usage->sample_count; i++) {
        struct value *rates = value_object();

        value_set_time(rates, "time", now - min_u64(usage->samples[i].age_ms / 1000, now));
        for (enum usage_counter counter = 0; counter < USAGE_COUNTER_COUNT; counter++) {
            amount_set(rates, counter, usage_rate_at(usage, counter, i));
        }
        value_add(history, rates);
    }
    return history;
}

static enum exit_code object_show(const struct cli *cli, const struct vm_subject *vm,
                                  const struct vm_usage *usage)
{
    static const struct column columns[] = {{"NAME", "name", 0}, {NULL, NULL, 0}};
    OWN(value) struct value *object = value_object();

    value_set_string(object, "name", vm->name);
    value_set_hex(object, "vm", digest_view(&vm->vm));
    value_set(object, "vcpu_count",
              usage->vcpu_count ? value_number(usage->vcpu_count) : value_null());
    value_set_number(object, "period", usage_period_s(usage));
    for (enum usage_counter counter = 0; counter < USAGE_COUNTER_COUNT; counter++) {
        const struct usage_summary summary = usage_summarize(usage, counter);

        amount_set(value_child(object, "now"), counter, summary.now);
        amount_set(value_child(object, "average"), counter, summary.average);
        amount_set(value_child(object, "peak"), counter, summary.peak);
        amount_set(value_child(object, "total"), counter, summary.total);
    }
    value_set(object, "history", history_value(usage));
    return output_object(cli, object, columns);
}

static enum exit_code vm_stats(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    struct vm_subject vm;
    struct vm_usage usage;

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(client_vm_usage(session, argument_at(cli, 0), &vm, &usage));
    return cli->format == FORMAT_TABLE || cli->format == FORMAT_WIDE
               ? table_show(cli, &usage)
               : object_show(cli, &vm, &usage);
}

const struct cli_command vm_stats_commands[] = {
    {"vm", "stats", "NAME|ID", 1, 1, "show a running VM's use of CPU, disks and network",
     "The VM's node measures every 10 seconds, and keeps the last hour in its memory. Only the "
     "VM's "
     "owners can ask, and the answer is encrypted between you and the node.\n"
     "CPU use is a share of all vCPUs together. The other figures are bytes, summed over all disks "
     "or NICs. A dash means that the node could not measure that figure.\n"
     "Totals and history begin again when the VM starts, resumes from disk or migrates. A restart "
     "of the node's agent loses only the history, which -o json lists in full.\n"
     "Example:\n"
     "  tccpctl vm stats web -o json | jq .now.cpu_ms",
     NULL, vm_stats},
    {0},
};
