/* Single frames between a test's VM and a wire on its bridge. */
#ifndef TCCP_TESTS_SUPPORT_PORT_FRAMES_H
#define TCCP_TESTS_SUPPORT_PORT_FRAMES_H

#include "tests/support/net/port_world.h"

/* Bytes are in hex. The VM is that of test_card(10). */
#define OWN_MAC "02000100000a"
#define NEIGHBOUR_MAC "02000100000b"
#define OUTSIDE_MAC "0a0000000001"
#define EVERY_MAC "ffffffffffff"
#define TCP_SYN(port) "9c40" port "00000001000000005002ffff00000000"
#define TCP_ACK(port) "9c40" port "00000001000000015010ffff00000000"
#define UDP(from, to) from to "00080000"

enum frame_way { FROM_GUEST, TO_GUEST };

/* What is left out is as between the VM and a host outside, over IPv4. */
struct frame_shape {
    enum frame_way way;
    const char *from_mac, *to_mac;
    const char *raw; /* all that follows the MACs, in the place of the rest */
    bool is_ip6, has_vlan_tag;
    const char *from, *to; /* as text */
    uint16_t fragment;     /* IPv4's flags and offset */
    uint8_t protocol;      /* IPv6: of the first header */
    const char *body;
};

/* A frame waits in a device's queue while another CPU sends there, for example for IPv6's timers.
 */
void frames_remove_queue(struct port_world *world, const char *device);
/* A tap on br0, for the host outside. */
int frames_wire(struct port_world *world);
/* Returns whether the tap took it: one that is down does not. */
bool frame_send(const struct test_vm *vm, int wire, const struct frame_shape *shape);
/* Whether the frame that was sent has come out; reads all that waits. */
bool frame_has_come(const struct test_vm *vm, int wire, const struct frame_shape *shape);
/* Both. Without a rate or a queue, the kernel has passed a frame on when write() returns. */
bool frame_passes(const struct test_vm *vm, int wire, const struct frame_shape *shape);

#endif
