#!/usr/bin/env bats
# The alert rules against made-up series. alerts.bats causes the real faults.

@test "each alert fires when it should, and no earlier" {
    promtool check rules "$TOP_SRCDIR/packaging/monitoring/tccp-alerts.yml"
    promtool test rules "$TOP_SRCDIR/tests/system/monitoring/alert_rules.yml"
}

@test "each alert has a test and a row in the manual" {
    local name

    while read -r name; do
        grep -F "alertname=\"$name\"" "$TOP_SRCDIR/tests/system/monitoring/alert_rules.yml"
        grep -F "| \`$name\`" "$TOP_SRCDIR/docs/operate/monitoring.md"
    done < <(sed -n 's/.*- alert: //p' "$TOP_SRCDIR/packaging/monitoring/tccp-alerts.yml")
}
