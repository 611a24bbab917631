#include "web/route.h"

#include "lib/base/protobuf.h"
#include "lib/protocol/vm/vm_labels.h"
#include "tests/support/base/test.h"
#include "tests/support/web/sample.h"

enum { PAGE_SIZE_MAX = 100 * 1000 };

static bool has(const struct writer *page, const char *text)
{
    return view_contains((struct view){page->data, page->size}, text);
}

static void render(struct writer *page, const struct web_sample *sample, struct page_query query)
{
    writer_free(page);
    *page = writer_new(PAGE_SIZE_MAX);
    page_write(page, &sample->snapshot, &query);
    assert_int_equal(page->status, STATUS_OK);
}

TEST(the_page_needs_its_token_and_a_loopback_name)
{
    static const char *const foreign[] = {
        NULL,
        "",
        "example.org",
        "localhost.example.org",
        "127.0.0.1.example.org:7450",
        "10.0.0.1:7450",
        "[::2]",
        "unix:localhost",
    };
    static const char *const local[] = {"localhost", "LOCALHOST:8000", "127.0.0.1:7450", "[::1]"};
    static const char *const paths[] = {"/", "/token", "/tokem/", "/token/x", "/metrics"};
    const struct web_site site = {.page_path = "/token/"};

    for (size_t i = 0; i < ARRAY_SIZE(foreign); i++) {
        assert_int_equal(web_route_of(&site, "GET", foreign[i], "/token/"), ROUTE_WRONG_HOST);
    }
    for (size_t i = 0; i < ARRAY_SIZE(paths); i++) {
        assert_int_equal(web_route_of(&site, "GET", "localhost", paths[i]), ROUTE_NOT_FOUND);
    }
    for (size_t i = 0; i < ARRAY_SIZE(local); i++) {
        assert_int_equal(web_route_of(&site, "GET", local[i], "/token/"), ROUTE_PAGE);
    }
    assert_int_equal(web_route_of(&site, "POST", "localhost", "/token/"), ROUTE_WRONG_METHOD);
}

TEST(hostile_text_in_any_field_stays_text)
{
    /* NOLINTNEXTLINE(misc-misleading-bidirectional): the override is the subject. */
    static const char text[] = "<x>'x\"x&x\nx\xe2\x80\xaex`x`\x1b%s";
    static const char *const raw[] = {"<x",  "'x",       "\"x",  "&x",
                                      "\nx", "\x80\xae", "\x1b", "<code>x"};

    for (unsigned variant = 0; variant < 4; variant++) {
        OWN(web_sample) struct web_sample sample = {0};
        OWN(writer) struct writer pages = {0};

        web_sample_make(&sample, text, 2 + variant / 2, variant % 2);
        pages = web_sample_pages(&sample, text);
        assert_true(has(&pages, "&#60;x&#62;&#39;x&#34;x&#38;x\\u000ax\\u202ex`x`\\u001b%s"));
        for (size_t i = 0; i < ARRAY_SIZE(raw); i++) {
            assert_false(has(&pages, raw[i]));
        }
    }
}

TEST(a_label_stays_text_and_is_hidden_if_it_is_not_authentic)
{
    static const struct vm_labels labels = {1, {{"a", "<x>\"&"}}};
    static const struct digest id = {{1}};
    OWN(web_sample) struct web_sample sample = {0};
    OWN(private_key) struct private_key *key = NULL;
    OWN(bytes) struct bytes document = {0};
    OWN(writer) struct writer page = {0}, doubted = {0};

    assert_ok(private_key_derive_p256(view_string("keying material for an owner's key"), &key));
    assert_ok(signed_labels_make(&id, &id, 1, &labels, key, &document));
    web_sample_make(&sample, "web", 1, false);
    sample.snapshot.vms->vms[0]->signed_labels = protobuf_data(bytes_view(&document));
    render(&page, &sample, (struct page_query){"", "", ""});
    assert_true(has(&page, "a=&#60;x&#62;&#34;&#38;"));

    sample.verification.has_bad_labels = true;
    render(&doubted, &sample, (struct page_query){"", "", ""});
    assert_true(has(&doubted, "not authentic") && !has(&doubted, "a=&#60;"));
}

TEST(a_name_that_a_shell_would_interpret_is_in_no_command)
{
    OWN(web_sample) struct web_sample sample = {0};
    OWN(writer) struct writer page = {0};

    web_sample_make(&sample, "a;b", 1, true);
    sample.snapshot.vms->vms[0]->vm = protobuf_data(view_string("AAAAAAAA"));
    render(&page, &sample, (struct page_query){"", "", ""});
    assert_true(has(&page, "<code>tccpctl vm get 4141414141414141</code>"));
    assert_false(has(&page, "explain a;b"));
}

TEST(a_running_vm_on_a_silent_node_has_a_remark)
{
    OWN(web_sample) struct web_sample sample = {0};
    OWN(writer) struct writer page = {0};
    Tccp__VmStatus vm = TCCP__VM_STATUS__INIT, *original;

    vm.state = protobuf_string("running");
    vm.cause = protobuf_string("unconfirmed");
    vm.detail = protobuf_string("its node has stopped answering");
    web_sample_make(&sample, "a", 1, false);
    original = sample.snapshot.vms->vms[0];
    sample.snapshot.vms->vms[0] = &vm;
    render(&page, &sample, (struct page_query){"", "", ""});
    sample.snapshot.vms->vms[0] = original;
    assert_true(has(&page, vm.detail));
}

TEST(only_staff_see_or_search_for_a_node)
{
    for (int is_staff = 0; is_staff <= 1; is_staff++) {
        OWN(web_sample) struct web_sample sample = {0};
        const struct web_snapshot *snapshot = &sample.snapshot;
        OWN(writer) struct writer page = {0};
        char node[] = "rack7";

        web_sample_make(&sample, "a", 2, is_staff);
        snapshot->vms->vms[0]->node = snapshot->vms->vms[0]->disk->node = node;
        snapshot->disks->disks[0]->node = snapshot->disks->disks[0]->storage = node;
        snapshot->nodes->nodes[0]->name = snapshot->events->events[0]->node = node;
        page = web_sample_pages(&sample, "");
        assert_int_equal(has(&page, node), is_staff);
        render(&page, &sample, (struct page_query){"nodes", "", ""});
        assert_int_equal(has(&page, node), is_staff);
        render(&page, &sample, (struct page_query){"vms", node, ""});
        assert_int_equal(has(&page, "<tbody"), is_staff);
        render(&page, &sample, (struct page_query){"events", node, ""});
        assert_int_equal(has(&page, "<tbody"), is_staff);
    }
}

TEST(a_report_that_does_not_verify_is_an_urgent_problem)
{
    OWN(web_sample) struct web_sample sample = {0};
    OWN(writer) struct writer page = {0};

    web_sample_make(&sample, "healthy", 0, false);
    render(&page, &sample, (struct page_query){"", "", ""});
    assert_true(has(&page, "id=problems class=bad"));
    assert_true(has(&page, ">not verified<"));
    sample.report.failure[0] = '\0';
    sample.verification.protection.level = PROTECTION_CLOSED;
    render(&page, &sample, (struct page_query){"", "", ""});
    assert_true(has(&page, "id=problems class=good"));
}

TEST(the_one_lost_vm_among_ten_thousand_comes_first_on_a_small_page)
{
    static Tccp__VmStatus *vms[10000];
    const Tccp__VmsReply reply = {.n_vms = ARRAY_SIZE(vms), .vms = vms};
    Tccp__VmStatus running = TCCP__VM_STATUS__INIT, lost = TCCP__VM_STATUS__INIT;
    OWN(web_sample) struct web_sample sample = {0};
    OWN(writer) struct writer page = {0};
    char detail[4096] = "";

    running.name = protobuf_string("a&b");
    running.state = protobuf_string("running");
    lost.name = protobuf_string("z");
    lost.state = protobuf_string("lost");
    lost.detail = memset(detail, '<', sizeof detail - 1);
    for (size_t i = 0; i < ARRAY_SIZE(vms); i++) {
        vms[i] = i == 7000 ? &lost : &running;
    }
    web_sample_make(&sample, "a", 2, true);
    sample.snapshot.vms = &reply;
    render(&page, &sample, (struct page_query){"", "", ""});
    assert_true(has(&page, "Changed\n<tbody class=bad><tr><th scope=row><a href='?vm="));
    assert_true(has(&page, ">z</a><td><span class='state'>lost<"));
    assert_true(has(&page, "9,990 more, none in trouble"));
    render(&page, &sample, (struct page_query){"vms", "A&B", "999"});
    assert_true(has(&page, "9,951 to 9,999 of 9,999"));
    assert_true(has(&page, "page=199&amp;q=A%26B'>Previous</a></footer>"));

    running = lost;
    render(&page, &sample, (struct page_query){"", "", ""});
    assert_true(has(&page, "9,990 more, 9,990 of them in trouble"));
    render(&page, &sample, (struct page_query){"vms", "", "-1"});
    assert_true(has(&page, "1 to 50 of 10,000"));
}

TEST(a_customers_page_shows_what_a_recovery_may_have_lost)
{
    OWN(web_sample) struct web_sample sample = {0};
    OWN(writer) struct writer page = {0};
    Tccp__StatusReply status;

    web_sample_make(&sample, "a", 1, false);
    status = *sample.snapshot.status;
    status.for_customer = true;
    status.unreviewed_since_s = status.disks_forgotten = status.vms_firewall_partial = 1;
    status.rotation_epoch_min = 0;
    sample.snapshot.status = &status;
    render(&page, &sample, (struct page_query){"", "", ""});
    assert_true(has(&page, "may have forgotten your changes"));
    assert_true(has(&page, "disks that the recovered coordinator does not know"));
    assert_true(has(&page, "has lost the latest firewall rules"));
}

TEST(a_graph_has_a_step_for_each_rate_and_a_gap_where_none_is_known)
{
    OWN(web_sample) struct web_sample sample = {0};
    OWN(writer) struct writer page = {0};

    web_sample_make(&sample, "text", 1, false);
    sample.usages[1].content = (struct vm_usage){2,
                                                 6,
                                                 {{50000, {0}},
                                                  {40000, {20000}},
                                                  {30000, {20000}},
                                                  {20000, {USAGE_UNKNOWN}},
                                                  {10000, {20000}},
                                                  {0, {25000}}}};
    render(&page, &sample, (struct page_query){"usage", "", ""});
    assert_true(has(&page, "d='M0 0H144V99H288M576 74H720'"));
    assert_true(has(&page, ">used 25.0%</span> <span>peak 100.0%<"));
    assert_true(has(&page, "<code>tccpctl vm stats text --owner text</code>"));
}
