#include "appliance/init/kernel_message.h"

#include <stdio.h>
#include <string.h>

#define DEVICE_CHARACTERS "abcdefghijklmnopqrstuvwxyz0123456789:.-_"

/* The kernel's own facility is 0, so a priority of one digit shows that no process has written it.
 */
enum { HEADER_PRIORITY_MAX = '7', RECORD_SIZE_MAX = 2048 };

static const struct {
    const char *phrase, *text;
} known[] = {
    {"timeout, reset controller", "a command has timed out, and the controller is reset"},
    {"controller is down", "the controller does not answer"},
    {"Removing after probe failure", "the controller is given up"},
    {"Device offlined", "the drive is given up"},
    {"hard resetting link", "the drive's link is reset"},
    {"Aborting journal on device", "the file system's journal has failed"},
    {"EXT4-fs error", "the file system is damaged or cannot be read"},
    {"Remounting filesystem read-only", "the file system has become read-only"},
    {"Disk failure on", "the mirror has lost a drive"},
    {"unrecoverable I/O read error", "no drive of the mirror can read a block"},
    {"NETDEV WATCHDOG", "a NIC does not send"},
    {"Unit Hang", "a NIC does not send"},
    {"unsupported SFP", "a NIC does not support its transceiver"},
    {"firmware: failed to load", "the image lacks a firmware file that a driver has asked for"},
    {"failed with error", "a driver cannot use its device"},
    {"PCIe Bus Error", "there was an error on a PCIe link"},
    {"DMAR: [DMA", "the IOMMU has blocked a device"},
    {"IO_PAGE_FAULT", "the IOMMU has blocked a device"},
    {"[Hardware Error]", "the processor or the firmware reports a hardware error"},
    {" CE memory", "a memory error was corrected"},
    {" UE memory", "a memory error could not be corrected"},
    {"temperature above threshold", "the processor is too hot"},
    {"Out of memory: Killed process", "a process was killed for lack of memory"},
};

static void device_copy(const char *name, struct kernel_message *message)
{
    (void)snprintf(message->device, sizeof message->device, "%.*s",
                   (int)strspn(name, DEVICE_CHARACTERS), name);
}

/* The block layer writes "I/O error, dev sda, sector ...", or names a more specific error. */
static bool drive_error_read(const char *text, struct kernel_message *message)
{
    static const char mark[] = " error, dev ";
    const char *at = strstr(text, mark);

    if (!at || strspn(text, "abcdefghijklmnopqrstuvwxyz IO/") < (size_t)(at - text)) {
        return false;
    }
    message->text = "a read or write has failed";
    message->is_drive_error = true;
    device_copy(at + strlen(mark), message);
    return true;
}

/* A record is "PRIORITY,...;TEXT\n", and then lines such as " DEVICE=+pci:0000:00:03.0". The kernel
 * escapes newlines within the text. */
bool kernel_message_parse(struct view record, struct kernel_message *ret_message)
{
    static const char device_key[] = "\n DEVICE=+";
    char copy[RECORD_SIZE_MAX], *text;
    const char *device;

    (void)snprintf(copy, sizeof copy, "%.*s", (int)(record.size < sizeof copy ? record.size : 0),
                   record.size > 0 ? (const char *)record.data : "");
    text = strchr(copy, ';');
    if (!text || copy[0] > HEADER_PRIORITY_MAX || copy[1] != ',') {
        return false;
    }
    *ret_message = (struct kernel_message){0};
    device = strstr(text, device_key);
    if (device) {
        device_copy(device + strlen(device_key), ret_message);
    }
    text[strcspn(text, "\n")] = '\0';
    if (drive_error_read(text + 1, ret_message)) {
        return true;
    }
    for (size_t i = 0; i < ARRAY_SIZE(known) && !ret_message->text; i++) {
        ret_message->text = strstr(text, known[i].phrase) ? known[i].text : NULL;
    }
    return ret_message->text != NULL;
}
