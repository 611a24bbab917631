/* The page of one VM, and what the overview says about who can read VMs. */
#include "web/page_problems.h"
#include "web/route.h"

#include "lib/base/protobuf.h"
#include "tests/support/base/test.h"
#include "tests/support/web/sample.h"

static size_t count_of(const struct writer *page, const char *text)
{
    size_t count = 0;

    for (const char *at = (const char *)page->data; (at = strstr(at, text)); at++) {
        count++;
    }
    return count;
}

static void render(struct writer *page, const struct web_sample *sample)
{
    writer_free(page);
    *page = writer_new(SIZE_MAX);
    page_write_for_vm(page, &sample->snapshot, &(struct page_query){"", "", ""}, sample->detail.vm,
                      &sample->detail);
    writer_u8(page, 0);
    assert_ok(page->status);
}

static size_t verified_links(const struct writer *page)
{
    return count_of(page, "<span class=state>✓ Verified<");
}

static bool is_green(const struct writer *page)
{
    return count_of(page, "<section id=protection class=good>") == 1;
}

TEST(only_the_whole_id_of_a_listed_vm_has_a_page)
{
    const struct digest listed = {{0xab}}, other = {{0xac}};
    Tccp__VmStatus vm = TCCP__VM_STATUS__INIT;
    const Tccp__VmsReply vms = {.n_vms = 1, .vms = (Tccp__VmStatus *[]){&vm}};
    struct digest id;

    vm.vm = protobuf_data(digest_view(&listed));
    vm.name = protobuf_string("web");
    assert_null(web_route_vm(&vms, "web", &id));
    assert_null(web_route_vm(&vms, "ab00", &id));
    assert_null(web_route_vm(&vms, hex_digest(&other).text, &id));
    assert_null(web_route_vm(NULL, hex_digest(&listed).text, &id));
    assert_true(web_route_vm(&vms, hex_digest(&listed).text, &id) == &vm);
    assert_true(digest_equal(&id, &listed));
    vm.state = protobuf_string("deleted");
    assert_null(web_route_vm(&vms, hex_digest(&listed).text, &id));
}

TEST(a_link_is_marked_as_verified_only_if_its_check_has_held)
{
    OWN(web_sample) struct web_sample sample = {0};
    OWN(writer) struct writer page = {0};
    struct web_detail *detail = &sample.detail;
    struct vm_protection *protection = &detail->verification.protection;

    web_sample_make(&sample, "web", 0, false);
    sample.snapshot.vms->vms[0]->pseudonym = protobuf_data(view_string("pseudonym"));
    render(&page, &sample);
    assert_int_equal(verified_links(&page), 5);
    assert_true(is_green(&page));

    protection->level = PROTECTION_ORDINARY;
    render(&page, &sample);
    assert_int_equal(verified_links(&page), 4);
    assert_int_equal(count_of(&page, "Not proved closed"), 1);
    assert_int_equal(count_of(&page, "signed that"), 0);
    assert_false(is_green(&page));

    protection->level = PROTECTION_FAILED;
    render(&page, &sample);
    assert_int_equal(verified_links(&page), 3);
    assert_int_equal(count_of(&page, "✕ Failed"), 1);

    protection->level = PROTECTION_UNVERIFIED;
    detail->proof.outcome = OUTCOME_UNCHECKED;
    render(&page, &sample);
    assert_int_equal(verified_links(&page), 3);
    assert_int_equal(count_of(&page, "? Coordinator’s word"), 1);

    detail->manifest.outcome = OUTCOME_UNCHECKED;
    render(&page, &sample);
    assert_int_equal(verified_links(&page), 2);

    detail->session.outcome = OUTCOME_UNCHECKED;
    render(&page, &sample);
    assert_int_equal(verified_links(&page), 0);
}

TEST(a_protected_vm_is_not_green_if_the_manifest_or_the_audit_log_fails)
{
    for (int is_audit = 0; is_audit <= 1; is_audit++) {
        OWN(web_sample) struct web_sample sample = {0};
        OWN(writer) struct writer page = {0};

        web_sample_make(&sample, "web", 0, false);
        (is_audit ? &sample.detail.audit : &sample.detail.manifest)->outcome = OUTCOME_FAILED;
        render(&page, &sample);
        assert_false(is_green(&page));
        assert_int_equal(count_of(&page, "✕ Failed"), 1);
        assert_int_equal(count_of(&page, "To node"), !is_audit);
    }
}

TEST(key_releases_are_called_complete_only_without_any_doubt)
{
    static const struct {
        struct key_releases releases;
        const char *text;
    } cases[] = {
        {{.signed_count = 2, .verified_count = 1}, "shows 1 of the 2 releases"},
        {{.pruned_at_s = 1}, "An operator pruned"},
        {{.has_gap = true}, "no pruning explains"},
        {{.begins_late = true}, "did not store"},
        {{.doubts.was_recovered = true}, "was recovered"},
        {{.doubts.suspects_rollback = true}, "rolled back"},
    };
    OWN(web_sample) struct web_sample sample = {0};
    OWN(writer) struct writer page = {0};

    web_sample_make(&sample, "web", 0, false);
    render(&page, &sample);
    assert_int_equal(count_of(&page, "Verified and complete"), 1);
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        sample.detail.releases = cases[i].releases;
        render(&page, &sample);
        assert_int_equal(count_of(&page, "Verified and complete"), 0);
        assert_int_equal(count_of(&page, cases[i].text), 1);
    }
}

TEST(the_overview_is_green_only_if_every_vm_is_protected)
{
    static const enum tone tones[] = {
        [PROTECTION_UNVERIFIED] = TONE_IDLE,  [PROTECTION_FAILED] = TONE_BAD,
        [PROTECTION_DEVELOPMENT] = TONE_WARN, [PROTECTION_ORDINARY] = TONE_WARN,
        [PROTECTION_CLOSED] = TONE_GOOD,      [PROTECTION_STRICT] = TONE_GOOD,
    };
    const Tccp__StatusReply status = TCCP__STATUS_REPLY__INIT;
    Tccp__VmStatus vm = TCCP__VM_STATUS__INIT;
    const Tccp__VmsReply vms = {.n_vms = 1, .vms = (Tccp__VmStatus *[]){&vm}};
    struct vm_verification verification = {.has_bad_labels = false};
    const struct web_snapshot snapshot = {
        .polled_at_s = 1, .status = &status, .vms = &vms, .verifications = &verification};

    for (size_t i = 0; i < ARRAY_SIZE(tones); i++) {
        verification.protection.level = (enum protection_level)i;
        assert_int_equal(page_verdict_of(&snapshot).tone, tones[i]);
    }
}

TEST(staff_see_which_nodes_are_closed_and_that_only_owners_can_verify)
{
    for (int is_closed = 0; is_closed <= 1; is_closed++) {
        OWN(web_sample) struct web_sample sample = {0};
        OWN(writer) struct writer pages = {0};

        web_sample_make(&sample, is_closed ? "host-profile" : "secure-boot", 0, true);
        pages = web_sample_pages(&sample, "");
        assert_int_equal(count_of(&pages, "<td>closed") > 0, is_closed);
        assert_int_equal(count_of(&pages, "can verify who can read it. Closed nodes: 1 of 1"),
                         is_closed);
    }
}
