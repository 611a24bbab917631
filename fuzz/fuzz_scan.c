/* Whatever a guest does to its structures and registers, a scan stays in its memory and ends. */
#include "tests/support/health/toy_guest.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct toy_guest toy;

    if (size == 0) {
        return 0;
    }
    toy_guest_open(&toy, data[0] & 1 ? 5 : 4, !(data[0] & 2));
    if (data[0] & 4) {
        (void)toy_probe(&toy, TOY_PLAIN);
    }
    if (data[0] & 8) {
        (void)toy_guest_scan(&toy);
    }
    toy.is_overdue = data[0] & 16;
    toy.is_starved = data[0] & 32;
    toy_guest_damage(&toy, (struct view){data + 1, size - 1});
    (void)toy_guest_scan(&toy);
    toy_guest_close(&toy);
    return 0;
}
