/* Opens the page in the user's browser. */
#ifndef TCCP_WEB_BROWSER_H
#define TCCP_WEB_BROWSER_H

/* Does nothing without a desktop or xdg-open, so the caller has to print the address as well. */
void browser_open(const char *url);

#endif
