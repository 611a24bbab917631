/* Fetches and verifies what the page of one VM shows, in a session of its own. */
#ifndef TCCP_WEB_DETAIL_ASK_H
#define TCCP_WEB_DETAIL_ASK_H

#include "web/detail.h"

#include "lib/settings/user_settings.h"

/* Blocks. Failures are part of the result, which is NULL only if memory has run out. */
struct web_detail *web_detail_ask(const struct user_settings *settings, const struct digest *vm);
/* Accepts NULL. */
void web_detail_free(struct web_detail *detail);

#endif
