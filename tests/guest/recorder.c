/*
 * A guest that starts in a moment: it checks the numbered records on its disk, and then adds one,
 * with a flush, whenever it is asked (recorder.h). It runs in real mode, within the first 64 KiB,
 * and drives the disk itself, by virtio's legacy interface: the BIOS has no flush.
 * tests/guest/build-recorder makes a disk of it.
 */
#include "recorder.h"

#include <stdbool.h>

#ifndef USES_TPM
#define USES_TPM 0
#endif

/* The boot sector: it loads the 15 sectors behind it. */
__asm__(".section .boot, \"ax\"\n"
        "xor %ax, %ax; mov %ax, %ds; mov %ax, %es; mov %ax, %ss; mov $0x7c00, %esp\n"
        "mov $0x020f, %ax; mov $2, %cx; xor %dh, %dh; mov $0x7e00, %bx; int $0x13\n"
        "cld; sti; ljmp $0, $recorder_main\n"
        ".org 510; .word 0xaa55; .text");

enum {
    /* Each record is written twice: to a sector of its own, and over the one before it. */
    HEAD_SECTOR = 64,
    RECORD_SECTORS = 3, /* from one to the next: some share a block of the store */
    EMPTY_COUNT = 16,   /* so many places behind the last record are looked at */
    SECTOR_WORDS = 128,
};

enum {
    PCI_ADDRESS = 0xcf8,
    PCI_DATA = 0xcfc,
    DISK_SLOT = 5,
    TIMER_COUNT = 0x40,
    TIMER_MODE = 0x43,
    TIMER_20_MS = 23864,
    POWER_STATUS = 0x600,
    POWER_ENABLE = 0x602,
    POWER_CONTROL = 0x604,
    POWER_BUTTON = 0x100,
    POWER_OFF = 0x2000,
};

/* From the disk's first port on. */
enum {
    VIRTIO_FEATURES = 4,
    VIRTIO_QUEUE_PAGE = 8,
    VIRTIO_QUEUE_NOTIFY = 16,
    VIRTIO_STATUS = 18,
    VIRTIO_CAPACITY = 20,
};
enum { STATUS_DRIVER = 3, STATUS_READY = 7, FEATURE_FLUSH = 1 << 9 };
enum { HAS_NEXT = 1, IS_FILLED = 2, NO_INTERRUPT = 1, QUEUE_SIZE = 256, PAGE_SIZE = 4096 };
enum request_kind { REQUEST_READ = 0, REQUEST_WRITE = 1, REQUEST_FLUSH = 4 };

struct descriptor {
    uint32_t address, address_high, size;
    uint16_t flags, next;
};

/* NOLINTNEXTLINE(clang-analyzer-optin.performance.Padding): virtio prescribes the order. */
struct memory {
    struct recorder_page page;
    _Alignas(PAGE_SIZE) struct descriptor descriptors[QUEUE_SIZE];
    uint16_t offer_flags, offered, offers[QUEUE_SIZE];
    _Alignas(PAGE_SIZE) uint16_t use_flags;
    uint16_t used;
    _Alignas(PAGE_SIZE) uint32_t request[4];
    uint32_t sector[SECTOR_WORDS];
    uint16_t port;
    uint8_t outcome;
};

/* NOLINTNEXTLINE(performance-no-int-to-ptr): the watcher looks at this address. */
static volatile struct memory *const memory = (struct memory *)RECORDER_PAGE_ADDRESS;

#define OUT(type, port, value)                                                                     \
    __asm__ volatile("out %0, %1" : : "a"((type)(value)), "d"((uint16_t)(port)))

static uint16_t in(uint16_t port)
{
    uint16_t value;

    __asm__ volatile("in %1, %0" : "=a"(value) : "d"(port));
    return value;
}

/* --- the disk --- */

static void disk_open(void)
{
    uint16_t port;

    OUT(uint32_t, PCI_ADDRESS, 1U << 31 | DISK_SLOT << 11 | 0x10);
    memory->port = port = in(PCI_DATA) & (uint16_t)~3U;
    memory->offer_flags = NO_INTERRUPT;
    OUT(uint8_t, port + VIRTIO_STATUS, 0);
    OUT(uint8_t, port + VIRTIO_STATUS, STATUS_DRIVER);
    OUT(uint32_t, port + VIRTIO_FEATURES, FEATURE_FLUSH);
    OUT(uint32_t, port + VIRTIO_QUEUE_PAGE, (uintptr_t)memory->descriptors / PAGE_SIZE);
    OUT(uint8_t, port + VIRTIO_STATUS, STATUS_READY);
}

static void describe(unsigned index, const volatile void *data, uint32_t size, unsigned flags)
{
    volatile struct descriptor *descriptor = &memory->descriptors[index];

    descriptor->address = (uint32_t)(uintptr_t)data;
    descriptor->size = size;
    descriptor->flags = (uint16_t)flags;
    descriptor->next = (uint16_t)(index + 1);
}

static void disk_do(enum request_kind kind, uint32_t sector)
{
    enum { SPIN_COUNT = 100000 }; /* then it is a disk that waits */
    unsigned count = 0;

    memory->request[0] = kind;
    memory->request[2] = kind == REQUEST_FLUSH ? 0 : sector;
    describe(count++, memory->request, sizeof memory->request, HAS_NEXT);
    if (kind != REQUEST_FLUSH) {
        describe(count++, memory->sector, sizeof memory->sector,
                 kind == REQUEST_READ ? HAS_NEXT | IS_FILLED : HAS_NEXT);
    }
    describe(count, &memory->outcome, 1, IS_FILLED);
    memory->offered++;
    OUT(uint16_t, memory->port + VIRTIO_QUEUE_NOTIFY, 0);
    for (unsigned spins = 0; memory->used != memory->offered; spins++) {
        if (spins > SPIN_COUNT) {
            __asm__ volatile("hlt");
        }
    }
    if (memory->outcome != 0) {
        memory->page.wrong = sector;
    }
}

/* --- the TPM --- */

enum { TIS_ACCESS = 0, TIS_STATUS = 0x18, TIS_FIFO = 0x24 };
enum { TIS_REQUEST_USE = 2, TIS_HAS_DATA = 0x10, TIS_GO = 0x20, TIS_READY = 0x40 };
enum { TPM_HEADER_SIZE = 10, TPM_COUNTER_END = 24 }; /* offsets in a response */

/* The pointer is volatile too, because the assembler would cut a constant address to 16 bits.
 * NOLINTNEXTLINE(performance-no-int-to-ptr): an emulated CPU reaches this even in real mode. */
static volatile uint8_t *const volatile tis = (uint8_t *)0xfed40000;

/* The owner's commands for a counter at the NV index 0x1000001, with an empty password. */
#define TPM_HEAD(size, code) 0x80, 2, 0, 0, 0, size, 0, 0, 1, code, 0x40, 0, 0, 1
#define TPM_INDEX 1, 0, 0, 1
#define TPM_PASSWORD 0, 0, 0, 9, 0x40, 0, 0, 9, 0, 0, 0, 0, 0
#define TPM_COUNTER_PUBLIC 0, 14, TPM_INDEX, 0, 0xb, 2, 2, 0, 0x12, 0, 0, 0, 8
static const uint8_t nv_define[] = {TPM_HEAD(45, 0x2a), TPM_PASSWORD, 0, 0, TPM_COUNTER_PUBLIC};
static const uint8_t nv_increment[] = {TPM_HEAD(31, 0x34), TPM_INDEX, TPM_PASSWORD};
static const uint8_t nv_read[] = {TPM_HEAD(35, 0x4e), TPM_INDEX, TPM_PASSWORD, 0, 8, 0, 0};

/* Returns the last four of the response's next bytes. */
static uint32_t tpm_receive(unsigned size)
{
    uint32_t value = 0;

    while (size-- > 0) {
        value = value << 8 | tis[TIS_FIFO];
    }
    return value;
}

static bool tpm_do(const uint8_t *command, unsigned size)
{
    tis[TIS_ACCESS] = TIS_REQUEST_USE;
    tis[TIS_STATUS] = TIS_READY;
    for (unsigned i = 0; i < size; i++) {
        tis[TIS_FIFO] = command[i];
    }
    tis[TIS_STATUS] = TIS_GO;
    while (!(tis[TIS_STATUS] & TIS_HAS_DATA)) {
        __asm__ volatile("hlt");
    }
    return tpm_receive(TPM_HEADER_SIZE) == 0;
}

/* A counter that was never incremented cannot be read. */
static uint32_t counter_read(void)
{
    return tpm_do(nv_read, sizeof nv_read) ? tpm_receive(TPM_COUNTER_END - TPM_HEADER_SIZE) : 0;
}

/* A TPM fails when its processes are killed, just before its VM ends. So the guest only halts, and
 * a test notices if it stays that way. */
static void counter_advance(uint32_t expected)
{
    const uint32_t count = tpm_do(nv_increment, sizeof nv_increment) ? counter_read() : 0;

    if (count == 0) {
        __asm__ volatile("cli; hlt");
    }
    if (count != expected) {
        memory->page.wrong = RECORDER_WRONG_COUNTER;
    }
}

/* A record counts only when the TPM has counted it, so a lost increment shows as a lost record. */
static uint32_t counter_check(uint32_t records)
{
    uint32_t count;

    (void)tpm_do(nv_define, sizeof nv_define);
    count = counter_read();
    if (count != records && count + 1 != records) {
        memory->page.wrong = RECORDER_WRONG_COUNTER;
    }
    return count;
}

/* --- records --- */

static uint32_t sector_of(uint32_t number)
{
    return HEAD_SECTOR + number * RECORD_SECTORS;
}

/* The number of the record that is there; 0: the sector is empty. */
static uint32_t record_read(uint32_t sector)
{
    disk_do(REQUEST_READ, sector);
    for (unsigned i = 0; i < SECTOR_WORDS; i++) {
        if (memory->sector[i] != memory->sector[0] * (2 * i + 1)) {
            memory->page.wrong = sector;
        }
    }
    return memory->sector[0];
}

static void record_add(void)
{
    const uint32_t number = memory->page.flushed + 1;

    for (unsigned i = 0; i < SECTOR_WORDS; i++) {
        memory->sector[i] = number * (2 * i + 1);
    }
    disk_do(REQUEST_WRITE, sector_of(number));
    disk_do(REQUEST_WRITE, HEAD_SECTOR);
    disk_do(REQUEST_FLUSH, HEAD_SECTOR);
    if (USES_TPM) {
        counter_advance(number);
    }
    memory->page.flushed = number;
}

/* Of the one that was not flushed, either write may be there. */
static uint32_t records_check(void)
{
    const uint32_t head = record_read(HEAD_SECTOR);
    uint32_t count = 0;

    while (record_read(sector_of(count + 1)) == count + 1) {
        count++;
    }
    for (uint32_t number = count + 1; number <= count + EMPTY_COUNT; number++) {
        if (record_read(sector_of(number)) != 0) {
            memory->page.wrong = sector_of(number);
        }
    }
    if (head > count + 1 || count > head + 1) {
        memory->page.wrong = HEAD_SECTOR;
    }
    return head < count ? head : count;
}

/* --- its life --- */

static void answer(uint32_t asked)
{
    volatile struct recorder_page *page = &memory->page;

    page->sectors =
        in(memory->port + VIRTIO_CAPACITY) | (uint32_t)in(memory->port + VIRTIO_CAPACITY + 2) << 16;
    if (page->boot == 0) {
        page->boot = asked;
    } else if (!(asked & RECORDER_RESTS) &&
               sector_of(page->flushed + EMPTY_COUNT + 2) < page->sectors) {
        record_add();
    }
    page->answered = asked;
}

_Noreturn void recorder_main(void);

_Noreturn void recorder_main(void)
{
    volatile struct recorder_page *page = &memory->page;

    for (unsigned i = 0; i < sizeof *memory / sizeof(uint32_t); i++) {
        ((volatile uint32_t *)memory)[i] = 0;
    }
    OUT(uint8_t, TIMER_MODE, 0x34);
    OUT(uint8_t, TIMER_COUNT, TIMER_20_MS & 0xff);
    OUT(uint8_t, TIMER_COUNT, TIMER_20_MS >> 8);
    OUT(uint16_t, POWER_ENABLE, POWER_BUTTON);
    disk_open();
    page->flushed = page->found = USES_TPM ? counter_check(records_check()) : records_check();
    page->magic = RECORDER_MAGIC;
    while (true) {
        if (in(POWER_STATUS)&POWER_BUTTON) {
            OUT(uint16_t, POWER_CONTROL, POWER_OFF);
        } else if (page->asked != page->answered) {
            answer(page->asked);
        }
        __asm__ volatile("hlt");
    }
}
