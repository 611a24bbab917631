/* The top of the page: the problems of `tccpctl status`, and those that only tccp-web sees. Pure.
 */
#ifndef TCCP_WEB_PAGE_PROBLEMS_H
#define TCCP_WEB_PAGE_PROBLEMS_H

#include "web/page_lists.h"

struct page_verdict {
    enum tone tone;
    char text[64]; /* "2 problems need attention" */
};
struct page_verdict page_verdict_of(const struct web_snapshot *snapshot);
/* The verdict, followed by the problems, the most urgent first. */
void page_problems_write(struct writer *out, const struct web_snapshot *snapshot);

#endif
