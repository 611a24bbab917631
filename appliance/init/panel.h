/*
 * What init has to keep serving even while it waits for something else: the programs' output, which
 * goes to the log ring and the consoles, the hardware watchdog, and the power button. The consoles
 * take no input, and a console that is stuck holds nothing up.
 */
#ifndef TCCP_APPLIANCE_PANEL_H
#define TCCP_APPLIANCE_PANEL_H

#include "appliance/init/log_ring.h"

#include <poll.h>

struct panel;

/* Also redirects this process's standard error to the log. Returns NULL on failure. */
struct panel *panel_open(void);
/* Opens the watchdog and the power buttons, if there are any. Their drivers must be loaded. */
void panel_attach(struct panel *panel);

/* The descriptor for a program's output. The panel owns it, and keeps the pointer to the name. */
int panel_output(struct panel *panel, const char *program);

/* Like poll() for up to four descriptors, but it may return early. It waits at most a second. */
void panel_wait(struct panel *panel, struct pollfd *fds, size_t count);
/* Serves the panel for about that long. */
void panel_pause(struct panel *panel, unsigned seconds);

const struct log_ring *panel_log(const struct panel *panel);
bool panel_was_button_pressed(const struct panel *panel);

/* Seconds since the boot. */
uint64_t uptime_s(void);

#endif
