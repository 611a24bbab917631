/*
 * The guest of the random sequences: a real-mode program that reads and writes its disks on
 * request. It drives legacy virtio itself, because the BIOS cannot flush a disk or see a
 * hot-plugged one.
 *
 * Each disk has four blocks in different clusters, and a block is filled with one number, its
 * stamp. A request on the console is "!TAG DISK BLOCK STAMP ". The guest writes and flushes that
 * block if it has such a disk. Then it reads all disks, and answers like "<TAG boot=0,7,0,0,
 * d1=8,0,0,0,>".
 */
#include <stdbool.h>
#include <stdint.h>

enum { SERIAL = 0x3f8, SERIAL_STATUS = 0x3fd, HAS_INPUT = 0x01, ACCEPTS_OUTPUT = 0x20 };
enum { PCI_ADDRESS = 0xcf8, PCI_DATA = 0xcfc, PCI_ID = 0, PCI_COMMAND = 4, PCI_BAR = 0x10 };
enum { VIRTIO_DISK = 0x10011af4, PORTS_AND_DMA_WITHOUT_INTERRUPTS = 0x405 };
enum { EJECT_REQUESTS = 0xae04, EJECT = 0xae08, EJECT_BUS = 0xae10 };
enum { BOOT_SLOT = 5, CLOUD_INIT_SLOT = 6, SLOT_COUNT = 32 };
enum {
    PORTS = 0xe000,
    FEATURES = PORTS + 4,
    PAGE = PORTS + 8,
    NOTIFY = PORTS + 16,
    STATUS = PORTS + 18
};
enum { HAS_FLUSH = 1 << 9, DRIVER_READY = 7, HAS_NEXT = 1, DEVICE_WRITES = 2, QUEUE_SIZE = 256 };
enum { READ = 0, WRITE = 1, FLUSH = 4, GET_NAME = 8 };
enum { BLOCK_COUNT = 4, BLOCK_WORDS = 128, CLUSTER_SECTORS = 128, PAGE_SIZE = 4096 };

/* The boot sector loads the rest of the program. */
__asm__(".pushsection .boot, \"ax\"\n"
        "xor %eax, %eax; mov %ax, %ds; mov %ax, %es; mov %ax, %ss; mov $0x7c00, %esp; sti; cld\n"
        "mov $0x0210, %ax; mov $0x7e00, %bx; mov $2, %cx; mov $0, %dh; int $0x13\n"
        "calll main\n"
        ".org 510; .word 0xaa55\n"
        ".popsection");

struct descriptor {
    uint64_t address;
    uint32_t size;
    uint16_t flags, next;
};

struct queue {
    struct descriptor descriptors[QUEUE_SIZE];
    _Alignas(PAGE_SIZE) struct {
        uint16_t flags, index, ring[QUEUE_SIZE];
    } available, used;
};

union block {
    uint32_t words[BLOCK_WORDS];
    char text[BLOCK_WORDS * 4];
};

#define OUT(type, port, value)                                                                     \
    __asm__ volatile("out %0, %1" : : "a"((type)(value)), "d"((uint16_t)(port)) : "memory")
#define IN(port, variable) __asm__ volatile("in %1, %0" : "=a"(variable) : "d"((uint16_t)(port)))

static uint8_t port_read(uint16_t port)
{
    uint8_t value;

    IN(port, value);
    return value;
}

static void text_print(const char *text)
{
    for (; *text; text++) {
        while (!(port_read(SERIAL_STATUS) & ACCEPTS_OUTPUT)) {
        }
        OUT(uint8_t, SERIAL, *text);
    }
}

static void number_print(uint32_t number)
{
    char text[11] = "", *first = &text[10];

    do {
        *--first = (char)('0' + number % 10);
        number /= 10;
    } while (number);
    text_print(first);
}

/* Returns the next character of a word, or 0 at its end. */
static char word_next(void)
{
    while (!(port_read(SERIAL_STATUS) & HAS_INPUT)) {
    }
    const uint8_t next = port_read(SERIAL);

    return (char)(next == ' ' ? 0 : next);
}

static uint32_t number_read(void)
{
    uint32_t number = 0;

    for (char digit = word_next(); digit; digit = word_next()) {
        number = number * 10 + (uint32_t)(digit - '0');
    }
    return number;
}

static bool text_equal(const char *one, const char *other)
{
    for (; *one && *one == *other; one++) {
        other++;
    }
    return *one == *other;
}

static void pci_select(unsigned slot, unsigned field)
{
    OUT(uint32_t, PCI_ADDRESS, 1U << 31 | slot << 11 | field);
}

static void pci_write(unsigned slot, unsigned field, uint32_t value)
{
    pci_select(slot, field);
    OUT(uint32_t, PCI_DATA, value);
}

/* All disks use the same ports and queue, one at a time. */
static bool disk_open(volatile struct queue *queue, unsigned slot)
{
    uint32_t id;

    pci_select(slot, PCI_ID);
    IN(PCI_DATA, id);
    if (id != VIRTIO_DISK || slot == CLOUD_INIT_SLOT) {
        return false;
    }
    pci_write(slot, PCI_BAR, PORTS);
    pci_write(slot, PCI_COMMAND, PORTS_AND_DMA_WITHOUT_INTERRUPTS);
    OUT(uint8_t, STATUS, 0);
    queue->available.index = 0;
    queue->used.index = 0;
    OUT(uint32_t, FEATURES, HAS_FLUSH);
    OUT(uint32_t, PAGE, (uintptr_t)queue / PAGE_SIZE);
    OUT(uint8_t, STATUS, DRIVER_READY);
    return true;
}

static void disk_close(unsigned slot)
{
    OUT(uint8_t, STATUS, 0);
    pci_write(slot, PCI_COMMAND, 0);
}

static void disk_request(volatile struct queue *queue, uint32_t type, uint32_t number,
                         union block *block)
{
    const volatile uint32_t header[] = {type, 0, (number + 1) * CLUSTER_SECTORS, 0};
    volatile uint8_t status = 1;

    queue->descriptors[0] =
        (struct descriptor){(uintptr_t)header, sizeof header, HAS_NEXT, type == FLUSH ? 2 : 1};
    queue->descriptors[1] = (struct descriptor){
        (uintptr_t)block, sizeof *block, type == WRITE ? HAS_NEXT : HAS_NEXT | DEVICE_WRITES, 2};
    queue->descriptors[2] = (struct descriptor){(uintptr_t)&status, 1, DEVICE_WRITES, 0};
    queue->available.ring[queue->available.index++] = 0;
    OUT(uint16_t, NOTIFY, 0);
    while (queue->used.index != queue->available.index) {
    }
    if (status != 0) {
        text_print("failed:");
    }
}

static void block_write(volatile struct queue *queue, uint32_t number, uint32_t stamp)
{
    union block block;

    for (unsigned i = 0; i < BLOCK_WORDS; i++) {
        block.words[i] = stamp;
    }
    disk_request(queue, WRITE, number, &block);
    disk_request(queue, FLUSH, number, &block);
}

static void block_print(volatile struct queue *queue, uint32_t number)
{
    union block block = {0};
    bool is_torn = false;

    disk_request(queue, READ, number, &block);
    for (unsigned i = 0; i < BLOCK_WORDS; i++) {
        is_torn |= block.words[i] != block.words[0];
    }
    number_print(block.words[0]);
    text_print(is_torn ? ":torn," : ",");
}

static void request_serve(volatile struct queue *queue)
{
    const uint32_t tag = number_read();
    char target[21] = "";

    for (unsigned i = 0; i < sizeof target - 1 && (i == 0 || target[i - 1]); i++) {
        target[i] = word_next();
    }
    const uint32_t number = number_read();
    const uint32_t stamp = number_read();

    text_print("<");
    number_print(tag);
    for (unsigned slot = 0; slot < SLOT_COUNT; slot++) {
        union block name = {.text = "boot"};

        if (!disk_open(queue, slot)) {
            continue;
        }
        if (slot != BOOT_SLOT) {
            disk_request(queue, GET_NAME, 0, &name);
        }
        text_print(" ");
        text_print(name.text);
        text_print("=");
        if (text_equal(name.text, target)) {
            block_write(queue, number, stamp);
        }
        for (unsigned i = 0; i < BLOCK_COUNT; i++) {
            block_print(queue, i);
        }
        disk_close(slot);
    }
    text_print(">\n");
}

/* This is what QEMU's ACPI code does for an operating system that agrees to an eject. */
static void disks_release(void)
{
    uint32_t slots;

    OUT(uint32_t, EJECT_BUS, 0);
    IN(EJECT_REQUESTS, slots);
    if (slots != 0) {
        OUT(uint32_t, EJECT, slots);
    }
}

int main(void)
{
    volatile struct queue queue = {0};

    for (;;) {
        if (!(port_read(SERIAL_STATUS) & HAS_INPUT)) {
            disks_release();
            __asm__ volatile("hlt");
        } else if (port_read(SERIAL) == '!') {
            request_serve(&queue);
        }
    }
}
