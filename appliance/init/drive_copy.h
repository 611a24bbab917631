/*
 * Copies a drive's partition table, slots and records to a drive that joins the mirror. A child
 * process does that, so that a drive that hangs cannot stop init.
 *
 * Invariant: the firmware cannot boot the new drive before the copy is complete and has its mark.
 */
#ifndef TCCP_APPLIANCE_DRIVE_COPY_H
#define TCCP_APPLIANCE_DRIVE_COPY_H

#include "lib/appliance/drive.h"

/* `mark` becomes the new drive's DRIVE_RECORD_SLOTS. Returns a descriptor for drive_copy_poll(), or
 * -1. Whoever collects init's children also collects this one. */
int drive_copy_start(int from, int to, struct view mark);
/* Returns STATUS_BUSY while the copy goes on. Otherwise it closes the descriptor. */
WARN_UNUSED enum status drive_copy_poll(int *copy);

/* Makes a drive unbootable, and blanks its records. */
WARN_UNUSED enum status drive_release(int drive);

#endif
