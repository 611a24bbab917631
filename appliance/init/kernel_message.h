/*
 * Recognizes the kernel's messages about failing hardware. Pure.
 *
 * Invariant: a message can hold a guest's registers, packets or sector numbers, so none of its text
 * is passed on. The result is one of our own constant sentences, and the kernel's name of a device.
 */
#ifndef TCCP_APPLIANCE_KERNEL_MESSAGE_H
#define TCCP_APPLIANCE_KERNEL_MESSAGE_H

#include "lib/base/bytes.h"

struct kernel_message {
    const char *text;
    char device[32]; /* It is empty if the message names none. */
    bool is_drive_error;
};

/* `record` is the result of one read() of /dev/kmsg. Returns false for all other messages. */
bool kernel_message_parse(struct view record, struct kernel_message *ret_message);

#endif
