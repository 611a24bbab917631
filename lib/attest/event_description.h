/*
 * What an event of the boot is, for people: "event 31, PCR 11, IPL, contents of .initrd". Pure.
 *
 * The data of an event are a claim of whoever wrote the log. They are read here only where the
 * event's digest vouches for them; what a log merely says of an event (the path of an application
 * that was started, for one) is no part of a description.
 */
#ifndef TCCP_ATTEST_EVENT_DESCRIPTION_H
#define TCCP_ATTEST_EVENT_DESCRIPTION_H

#include "lib/attest/event_log.h"

/* The part of the data that was measured; empty where none was. Logs have more than that: GRUB a
 * label before it, old shims a byte behind it, coreboot zeroes. */
struct view event_measured(const struct event *event);

/* shim measures some of its own state as if an image had been verified with it. What such an event
 * is, beginning with SHIM_STATE_PREFIX; NULL for any other. */
#define SHIM_STATE_PREFIX "shim's "
const char *event_shim_state(const struct event *event);

enum { EVENT_DESCRIPTION_SIZE = 80 };

/* Printable; cut where it is longer; empty where the digest vouches for nothing that has a name. */
struct event_description {
    char text[EVENT_DESCRIPTION_SIZE];
};

/*
 * A variable by its name, a boot option by its title and file, the boot order, a text (an action of
 * the firmware, a command line) in quotes, a section of a unified kernel image. `previous` is the
 * event of the same PCR before it, or NULL: systemd-stub measures the name of a section, then its
 * contents.
 */
struct event_description event_describe(const struct event *event, const struct event *previous);

/* The file from which the log says that an application was loaded, or an empty text. No digest
 * vouches for it, so show it only as a claim. */
struct event_description event_claimed_file(const struct event *event);

/* The event as the subject of a finding (lib/base/refusal.h): number, PCR, type and description. */
struct event_subject {
    char text[FINDING_SUBJECT_SIZE];
};
struct event_subject event_subject(const struct event *event, const struct event *previous);

#endif
