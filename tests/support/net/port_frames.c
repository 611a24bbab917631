#include "tests/support/net/port_frames.h"

#include "lib/base/text.h"

#include <linux/virtio_net.h>
#include <string.h>
#include <unistd.h>

enum { FRAME_SIZE_MAX = 2048 };

static void put_hex(struct writer *frame, const char *hex)
{
    uint8_t bytes[FRAME_SIZE_MAX];

    assert_ok(hex_decode(hex, bytes, strlen(hex) / 2));
    writer_view(frame, (struct view){bytes, strlen(hex) / 2});
}

static void put_addresses(struct writer *frame, const struct frame_shape *shape)
{
    const char *const usual[2][2] = {{"10.9.0.10", "10.9.0.1"}, {"fd00::a", "fd00::1"}};
    const char *const texts[2] = {shape->from ? shape->from : usual[shape->is_ip6][shape->way],
                                  shape->to ? shape->to : usual[shape->is_ip6][!shape->way]};

    for (unsigned i = 0; i < 2; i++) {
        struct ip_address address;

        assert_true(ip_address_parse(view_string(texts[i]), &address));
        writer_view(frame, ip_address_view(&address));
    }
}

static void put_ip4(struct writer *frame, const struct frame_shape *shape)
{
    const size_t start = frame->size + 2;
    uint32_t sum = 0;

    put_hex(frame, "08004500");
    writer_u16(frame, (uint16_t)(20 + strlen(shape->body) / 2));
    writer_u32(frame, shape->fragment);
    writer_u32(frame, 64U << 24 | (uint32_t)shape->protocol << 16);
    put_addresses(frame, shape);
    for (size_t i = start; i < frame->size; i += 2) {
        sum += (uint32_t)frame->data[i] << 8 | frame->data[i + 1];
    }
    sum = ~(sum % 0xffff);
    frame->data[start + 10] = (uint8_t)(sum >> 8);
    frame->data[start + 11] = (uint8_t)sum;
    put_hex(frame, shape->body);
}

static void put_ip6(struct writer *frame, const struct frame_shape *shape)
{
    put_hex(frame, "86dd60000000");
    writer_u16(frame, (uint16_t)(strlen(shape->body) / 2));
    writer_u8(frame, shape->protocol);
    writer_u8(frame, 255);
    put_addresses(frame, shape);
    put_hex(frame, shape->body);
}

static struct writer frame_of(const struct frame_shape *shape)
{
    const char *const usual[2] = {OWN_MAC, OUTSIDE_MAC};
    struct writer frame = writer_new(FRAME_SIZE_MAX);

    writer_view(&frame, VIEW_OF_ARRAY((uint8_t[sizeof(struct virtio_net_hdr)]){0}));
    put_hex(&frame, shape->to_mac ? shape->to_mac : usual[!shape->way]);
    put_hex(&frame, shape->from_mac ? shape->from_mac : usual[shape->way]);
    if (shape->has_vlan_tag) {
        put_hex(&frame, "81000005");
    }
    if (shape->raw) {
        put_hex(&frame, shape->raw);
    } else if (shape->is_ip6) {
        put_ip6(&frame, shape);
    } else {
        put_ip4(&frame, shape);
    }
    assert_ok(frame.status);
    return frame;
}

void frames_remove_queue(struct port_world *world, const char *device)
{
    PORT_RUN(world, world->home, "tc qdisc replace dev %s root noqueue", device);
}

int frames_wire(struct port_world *world)
{
    const int wire = port_world_tap(world, world->home, "wire");

    /* What the bridge would drop by itself tells nothing of a filter. */
    PORT_RUN(
        world, world->home,
        "ip link set wire master br0 up; for name in /proc/sys/net/bridge/bridge-nf-call-*; do "
        "[ ! -e $name ] || echo 0 >$name; done");
    frames_remove_queue(world, "wire");
    return wire;
}

bool frame_send(const struct test_vm *vm, int wire, const struct frame_shape *shape)
{
    OWN(writer) struct writer frame = frame_of(shape);

    return write(shape->way == FROM_GUEST ? vm->taps[0] : wire, frame.data, frame.size) > 0;
}

bool frame_has_come(const struct test_vm *vm, int wire, const struct frame_shape *shape)
{
    const size_t header_size = sizeof(struct virtio_net_hdr);
    OWN(writer) struct writer frame = frame_of(shape);
    uint8_t came[FRAME_SIZE_MAX];
    bool has_come = false;
    ssize_t size;

    while ((size = read(shape->way == FROM_GUEST ? wire : vm->taps[0], came, sizeof came)) > 0) {
        has_come |=
            (size_t)size == frame.size &&
            memcmp(came + header_size, frame.data + header_size, frame.size - header_size) == 0;
    }
    return has_come;
}

bool frame_passes(const struct test_vm *vm, int wire, const struct frame_shape *shape)
{
    return frame_send(vm, wire, shape) && frame_has_come(vm, wire, shape);
}
