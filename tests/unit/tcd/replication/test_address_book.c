/* Where a member is dialed. */
#include "tcd/replication/address_book.h"

#include "tests/support/base/test.h"

static const struct replica_member members[] = {
    {.raft_id = 1, .address = "old:1", .is_self = true},
    {.raft_id = 2, .address = "old:2"},
    {.raft_id = 3, .address = "old:3"},
    {.raft_id = 4, .address = "member 4"},
};

static const char *next(struct address_book *book, uint64_t raft_id)
{
    return address_book_next(book, raft_id, members, ARRAY_SIZE(members));
}

TEST(a_member_that_was_never_renumbered_is_dialed_at_one_address_only)
{
    static const struct replica_address listed[] = {{1, "old:1"}, {0, "old:2"}, {0, "old:3"}};
    struct address_book book = {0};

    address_book_list(&book, listed, ARRAY_SIZE(listed));
    assert_string_equal(next(&book, 2), "old:2");
    assert_string_equal(next(&book, 2), "old:2");
}

TEST(each_attempt_tries_the_next_address_and_the_one_that_worked_comes_first)
{
    static const struct replica_address listed[] = {{2, "new:2"}, {0, "absent:5"}};
    struct address_book book = {0};

    address_book_list(&book, listed, ARRAY_SIZE(listed));
    address_book_note_announced(&book, 2, "announced:2");
    assert_string_equal(next(&book, 2), "announced:2");
    assert_string_equal(next(&book, 2), "new:2");
    assert_string_equal(next(&book, 2), "old:2");
    assert_string_equal(next(&book, 2), "announced:2");
    address_book_note_reached(&book, 2, "old:2");
    assert_string_equal(next(&book, 2), "old:2");
}

TEST(addresses_without_an_id_are_tried_until_it_is_known_who_answers_there)
{
    static const struct replica_address listed[] = {{1, "new:1"}, {0, "new:3"}, {0, "new:2"}};
    struct address_book book = {0};

    address_book_list(&book, listed, ARRAY_SIZE(listed));
    assert_string_equal(next(&book, 2), "old:2");
    assert_string_equal(next(&book, 2), "new:3");
    address_book_note_reached(&book, 3, "new:3");
    assert_string_equal(next(&book, 3), "new:3");
    assert_string_equal(next(&book, 2), "old:2");
    assert_string_equal(next(&book, 2), "new:2");
}

TEST(a_member_that_was_added_without_an_address_is_dialed_once_it_is_listed)
{
    struct address_book book = {0};

    assert_null(next(&book, 4));
    address_book_list(&book, &(struct replica_address){4, "old:2"}, 1);
    assert_string_equal(next(&book, 4), "old:2");
}

TEST(former_members_do_not_push_out_a_route_that_is_in_use)
{
    struct address_book book = {0};

    address_book_note_reached(&book, 2, "new:2");
    for (uint64_t raft_id = 10; raft_id < 1000; raft_id++) {
        address_book_note_announced(&book, raft_id, "former:1");
        address_book_note_announced(&book, 2, "new:2");
    }
    assert_string_equal(next(&book, 2), "new:2");
}
