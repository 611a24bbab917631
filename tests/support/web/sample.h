/* Snapshots for the renderers of tccp-web, built from the schema so that new fields are covered. */
#ifndef TCCP_TESTS_SUPPORT_WEB_SAMPLE_H
#define TCCP_TESTS_SUPPORT_WEB_SAMPLE_H

#include "web/page.h"

struct web_sample {
    struct web_snapshot snapshot;
    struct web_report report;
    struct web_usage usages[2]; /* one with a failure, and one with counters */
    struct vm_verification verification;
    struct web_detail detail; /* of a protected VM, all of whose checks have held */
    void *blocks[320];
    size_t block_count;
};

/* Every string of every reply is `text`, every number is `number`, and every list has one item. */
void web_sample_make(struct web_sample *sample, const char *text, uint64_t number, bool is_staff);
void web_sample_free(struct web_sample *sample);
DEFINE_OWN_VALUE(web_sample, web_sample_free)

/* The overview, each list, and the VM's page with each outcome of its checks, followed by a NUL. */
struct writer web_sample_pages(const struct web_sample *sample, const char *search);

#endif
