/* The test plays init's end of the link: it queues the replies, and then reads what was asked. */
#include "lib/appliance/init_link.h"
#include "lib/appliance/volume.h"
#include "tests/support/base/test.h"

#include <sys/socket.h>
#include <unistd.h>

static const uint8_t own_key[VOLUME_WRAPPING_KEY_SIZE] = {1},
                     new_key[VOLUME_WRAPPING_KEY_SIZE] = {2};
static const struct volume_wrapping own = {{{1}}, {own_key, sizeof own_key}},
                                    successor = {{{2}}, {new_key, sizeof new_key}};

struct unlocking {
    enum status status;
    struct bytes asked[INIT_REQUEST_COUNT];
    uint32_t last;
};

static void unlocking_free(struct unlocking *unlocking)
{
    for (size_t i = 0; i < INIT_REQUEST_COUNT; i++) {
        bytes_free(&unlocking->asked[i]);
    }
}
DEFINE_OWN_VALUE(unlocking, unlocking_free)

static struct unlocking unlock(const struct bytes *label, uint64_t epoch,
                               const struct volume_wrapping *wrappings, size_t count)
{
    struct unlocking result = {0};
    char sentence[INIT_SENTENCE_SIZE];
    int link[2];

    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, link), 0);
    assert_ok(
        init_link_send(link[0], label->size ? STATUS_OK : STATUS_NOT_FOUND, bytes_view(label)));
    assert_ok(init_link_send(link[0], STATUS_OK, (struct view){0}));
    assert_ok(init_link_send(link[0], STATUS_OK, (struct view){0}));
    result.status = volume_unlock(link[1], epoch, wrappings, count, sentence);
    assert_int_equal(shutdown(link[1], SHUT_WR), 0);
    for (struct bytes payload; init_link_receive(link[0], &result.last, &payload) == STATUS_OK;) {
        result.asked[result.last] = payload;
    }
    assert_int_equal(close(link[0]) | close(link[1]), 0);
    return result;
}

static void assert_stays_locked(struct unlocking result)
{
    assert_int_not_equal(result.status, STATUS_OK);
    assert_int_equal(result.last, INIT_LABEL_READ);
    unlocking_free(&result);
}

TEST(a_changed_or_foreign_label_is_neither_mounted_nor_formatted)
{
    OWN(unlocking) struct unlocking first = unlock(&(struct bytes){0}, 1, &own, 1);
    struct bytes *label = &first.asked[INIT_LABEL_WRITE];

    assert_ok(first.status);
    assert_stays_locked(unlock(label, 2, &own, 1));
    assert_stays_locked(unlock(label, 1, &successor, 1));
    assert_stays_locked(unlock(label, 1, &(struct volume_wrapping){own.ek, successor.key}, 1));
    for (size_t i = 0; i < label->size; i++) {
        label->data[i] ^= 1;
        assert_stays_locked(unlock(label, 1, &own, 1));
        label->data[i] ^= 1;
    }
}

TEST(the_label_is_written_last_and_passes_to_a_replacing_tpm)
{
    OWN(unlocking) struct unlocking first = unlock(&(struct bytes){0}, 1, &own, 1);
    OWN(unlocking)
    struct unlocking moved =
        unlock(&first.asked[INIT_LABEL_WRITE], 1, (struct volume_wrapping[]){successor, own}, 2);
    OWN(unlocking)
    struct unlocking later = unlock(&moved.asked[INIT_LABEL_WRITE], 1, &successor, 1);

    assert_int_equal(first.last, INIT_LABEL_WRITE);
    assert_int_equal(later.asked[INIT_VOLUME_MOUNT].size, VOLUME_KEY_SIZE);
    assert_true(view_equal(bytes_view(&later.asked[INIT_VOLUME_MOUNT]),
                           bytes_view(&first.asked[INIT_VOLUME_FORMAT])));
}
