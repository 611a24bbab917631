#include "web/page_graph.h"

#include "web/html.h"

#include "lib/base/arithmetic.h"
#include "lib/client/vm/usage_rates.h"

enum {
    WIDTH = 720,
    HEIGHT = 99,
    VCPU_RATE = 1000,
    /* The scale is never finer than this, so that an idle VM's few bytes do not look like load. */
    BYTE_RATE_FLOOR = 16 * 1024,
};

static const struct graph {
    size_t line_count;
    struct line {
        enum usage_counter counter;
        const char *label, *class;
    } lines[2];
} graphs[GRAPH_COUNT] = {
    [GRAPH_CPU] = {1, {{USAGE_CPU_MS, "used", "first"}}},
    [GRAPH_DISK] = {2,
                    {{USAGE_DISK_READ, "read", "first"},
                     {USAGE_DISK_WRITTEN, "written", "second"}}},
    [GRAPH_NETWORK] = {2,
                       {{USAGE_NETWORK_RECEIVED, "in", "first"},
                        {USAGE_NETWORK_SENT, "out", "second"}}},
};

static size_t scaled(uint64_t amount, uint64_t whole, size_t size)
{
    return amount >= whole ? size : (size_t)((double)amount / (double)whole * (double)size + 0.5);
}

static size_t x_of(const struct vm_usage *usage, size_t index)
{
    const uint64_t first_ms = usage->samples[0].age_ms;

    return scaled(first_ms - usage->samples[index].age_ms,
                  first_ms - usage->samples[usage->sample_count - 1].age_ms, WIDTH);
}

/* Each rate holds for the whole time between two samples, so the line has steps. It has a gap where
 * no rate is known. */
static void line_write(struct writer *out, const struct vm_usage *usage, const struct line *line,
                       uint64_t top)
{
    bool is_drawing = false;

    html(out, "<path class=%s d='", line->class);
    for (size_t i = 1; i < usage->sample_count; i++) {
        const uint64_t rate = usage_rate_at(usage, line->counter, i);
        const size_t y = HEIGHT - scaled(rate, top, HEIGHT);

        if (rate != USAGE_UNKNOWN && is_drawing) {
            html(out, "V%zuH%zu", y, x_of(usage, i));
        } else if (rate != USAGE_UNKNOWN) {
            html(out, "M%zu %zuH%zu", x_of(usage, i - 1), y, x_of(usage, i));
        }
        is_drawing = rate != USAGE_UNKNOWN;
    }
    html(out, "'/>");
}

void page_graph_write(struct writer *out, const struct vm_usage *usage, enum page_graph graph)
{
    const struct graph *shown = &graphs[graph];
    struct usage_summary summaries[ARRAY_SIZE(shown->lines)] = {0};
    uint64_t peak = USAGE_UNKNOWN, top;

    for (size_t i = 0; i < shown->line_count; i++) {
        summaries[i] = usage_summarize(usage, shown->lines[i].counter);
        if (summaries[i].peak != USAGE_UNKNOWN) {
            peak = peak == USAGE_UNKNOWN ? summaries[i].peak : max_u64(peak, summaries[i].peak);
        }
    }
    top = graph == GRAPH_CPU ? max_u64(usage->vcpu_count, 1) * VCPU_RATE
                             : max_u64(peak, BYTE_RATE_FLOOR);
    html(out,
         "<td class=graph><svg viewBox='0 0 %zu %zu' preserveAspectRatio=none aria-hidden=true>",
         (size_t)WIDTH, (size_t)HEIGHT);
    for (size_t i = 0; i < shown->line_count; i++) {
        line_write(out, usage, &shown->lines[i], top);
    }
    html(out, "</svg>");
    for (size_t i = 0; i < shown->line_count; i++) {
        const struct line *line = &shown->lines[i];

        html(out, "<span class=%s>%s %s</span> ", line->class, line->label,
             usage_rate_show(usage, line->counter, summaries[i].now).text);
    }
    html(out, "<span>peak %s</span>", usage_rate_show(usage, shown->lines[0].counter, peak).text);
}
