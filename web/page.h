/*
 * Renders the status page. Pure.
 *
 * Invariants:
 * - The page has no script and loads nothing. Its links are relative, so it works under any path.
 * - Its size does not grow with the perimeter, because every list is cut off or split into pages.
 * - A customer's page shows no node, even if the snapshot names one.
 */
#ifndef TCCP_WEB_PAGE_H
#define TCCP_WEB_PAGE_H

#include "web/detail.h"

#include "lib/base/bytes.h"

/* The parameters of the request, not yet checked. An absent one is "". */
struct page_query {
    const char *view;   /* the key of a list; anything else means the overview */
    const char *search; /* "q" */
    const char *page;   /* counted from 1 */
};
void page_write(struct writer *out, const struct web_snapshot *snapshot,
                const struct page_query *query);
/* The page of one VM. page_vm.h describes `listed` and `detail`. */
void page_write_for_vm(struct writer *out, const struct web_snapshot *snapshot,
                       const struct page_query *query, const Tccp__VmStatus *listed,
                       const struct web_detail *detail);

/* A Content-Security-Policy that allows only the page's style sheet and its search form. */
struct page_policy {
    char text[256];
};
struct page_policy page_policy_make(void);

/* The build generates this from page.css. */
extern const char page_style[];

#endif
