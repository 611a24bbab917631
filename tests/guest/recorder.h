/*
 * The recorder (recorder.c) is a guest without an operating system. It and the test that watches it
 * (tests/support/tools/recorder_watch.c) talk through this page of its memory, which says what it
 * has flushed last even when its QEMU and its node are dead.
 */
#ifndef TCCP_TESTS_GUEST_RECORDER_H
#define TCCP_TESTS_GUEST_RECORDER_H

#include <stdint.h>

enum {
    RECORDER_PAGE_ADDRESS = 0x1000,
    RECORDER_MAGIC = 0x72656364,
    RECORDER_RESTS = 1,         /* in `asked`: answer without writing a record */
    RECORDER_WRONG_COUNTER = 1, /* in `wrong`: the TPM's counter is not the number of records */
};

struct recorder_page {
    uint32_t magic;    /* it has checked its disk */
    uint32_t asked;    /* the watcher's: a number that is new each time */
    uint32_t answered; /* that number, once one more record is flushed */
    uint32_t boot;     /* the first that it has answered since it started */
    uint32_t found;    /* records on the disk when it started */
    uint32_t flushed;  /* records now */
    uint32_t sectors;  /* of the disk */
    uint32_t wrong;    /* a sector that is not what it should be, or that failed; 0: none */
};

#endif
