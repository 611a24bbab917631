#include "tests/support/base/test.h"
#include "tests/support/cluster/leader_fixture.h"
#include "tests/support/vm/guest_fixture.h"

#include "tcd/admin/admin_slices.h"

#include <string.h>
#include <uv.h>

struct countdown {
    char name;
    unsigned left;
};

static char trace[16];

static bool count_down(UNUSED struct admin_call *call, void *progress)
{
    struct countdown *countdown = progress;

    trace[strlen(trace)] = countdown->name;
    return --countdown->left == 0;
}

static void on_answer(UNUSED struct admin_call *call, Tccp__AdminResponse *response)
{
    assert_int_equal(response->kind_case, TCCP__ADMIN_RESPONSE__KIND_FAILURE);
    trace[strlen(trace)] = '!';
}

static void run(struct admin_call *call, struct countdown countdown)
{
    admin_slices_run(call, count_down, &countdown, sizeof countdown);
}

TEST(connections_take_turns_and_each_has_one_long_call)
{
    struct admin_session sessions[2];
    struct admin_call calls[2];
    struct fixture fixture;
    struct leader leader;
    uv_loop_t loop;

    assert_int_equal(uv_loop_init(&loop), 0);
    fixture_start_guests(&fixture, 1);
    leader_start(&leader, &fixture, (struct leader_hooks){.answer = on_answer});
    assert_ok(admin_slices_new(&loop, &leader.admin.slices));
    for (size_t i = 0; i < ARRAY_SIZE(calls); i++) {
        sessions[i] = leader_session(&leader, CALLER_OPERATOR, (struct digest){{0}});
        sessions[i].open = true;
        calls[i] = (struct admin_call){.session = &sessions[i]};
    }
    run(&calls[0], (struct countdown){'a', 4});
    run(&calls[1], (struct countdown){'b', 3});
    run(&calls[0], (struct countdown){'c', 2});
    run(&calls[0], (struct countdown){'d', 1});
    assert_string_equal(trace, "abc!d");
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    assert_string_equal(trace, "abc!dababa");
    admin_slices_free(leader.admin.slices);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
    leader_stop(&leader);
}
