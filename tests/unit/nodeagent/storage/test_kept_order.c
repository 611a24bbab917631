/* Which deleted disk is erased first when space is short. */
#include "tests/support/base/test.h"

#include "nodeagent/storage/kept_order.h"

enum { DISK_COUNT_MAX = 8 };

struct deleted_disk {
    char customer;
    uint64_t size;
    time_t since_s;
};

/* `expected` has the positions of the disks as digits, in the order in which they are erased. */
static void assert_order(const struct deleted_disk *disks, size_t count, const char *expected)
{
    struct kept_candidate candidates[DISK_COUNT_MAX];
    char order[DISK_COUNT_MAX + 1] = "";

    for (size_t i = 0; i < count; i++) {
        candidates[i] = (struct kept_candidate){.index = i,
                                                .customer = {{(uint8_t)disks[i].customer}},
                                                .size = disks[i].size,
                                                .since_s = disks[i].since_s};
    }
    kept_order_sort(candidates, count);
    for (size_t i = 0; i < count; i++) {
        order[i] = (char)('0' + candidates[i].index);
    }
    assert_string_equal(order, expected);
}

TEST(a_customer_who_keeps_deleting_disks_does_not_push_out_an_older_one_of_another)
{
    const struct deleted_disk disks[] = {
        {'v', 25, 1}, {'a', 10, 2}, {'a', 10, 3}, {'a', 10, 4}, {'a', 10, 5}};

    assert_order(disks, ARRAY_SIZE(disks), "12034");
}

TEST(one_customers_disks_go_oldest_first_whatever_their_sizes)
{
    const struct deleted_disk disks[] = {{'a', 900, 3}, {'a', 0, 1}, {'a', 5, 2}, {'a', 0, 4}};

    assert_order(disks, ARRAY_SIZE(disks), "1203");
}

TEST(of_customers_who_hold_as_much_the_one_with_the_older_disk_goes_first)
{
    const struct deleted_disk disks[] = {{'a', 10, 2}, {'b', 10, 1}, {'c', 10, 3}};

    assert_order(disks, ARRAY_SIZE(disks), "102");
}

TEST(sizes_whose_sum_overflows_do_not_make_a_customer_look_small)
{
    const struct deleted_disk disks[] = {{'v', 10, 1}, {'a', 2, 2}, {'a', UINT64_MAX, 3}};

    assert_order(disks, ARRAY_SIZE(disks), "120");
}
