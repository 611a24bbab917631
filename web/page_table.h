/* Writes one of the page's lists as a table, with trouble at the top. Pure. */
#ifndef TCCP_WEB_PAGE_TABLE_H
#define TCCP_WEB_PAGE_TABLE_H

#include "web/page.h"
#include "web/page_lists.h"

/* With a query, the table has a search form and pages. With NULL, it is the overview's excerpt. */
void page_table_write(struct writer *out, const struct web_snapshot *snapshot,
                      const struct page_list *list, const struct page_query *query);

#endif
