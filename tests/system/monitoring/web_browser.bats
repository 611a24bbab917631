#!/usr/bin/env bats
# The page of tccp-web in Chromium, with 2,000 VMs on 200 simulated nodes. TCCP_SCREENSHOTS names a directory that
# receives what the browser shows.
# Each test can run alone.
# network: its own

load_support() {
    # shellcheck source=tests/system/monitoring/web.bash
    . "$TOP_SRCDIR/tests/system/monitoring/web.bash"
    perimeter_lease=60s
    # shellcheck disable=SC2016  # The backticks are part of the text.
    hostile='<img src=x><script>alert("x")</script> '\''a'\'' &amp; `b` שלום'
}

setup_file() {
    local port

    load_support
    perimeter_begin
    cd "$perimeter" || return 1
    fleet_make 200
    perimeter_make 1 0
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_enroll
    fleet_launch 2000 --ephemeral --on-quarantine pause --after 1s
    perimeter_json .node vm get vm1234 >revoked
    perimeter_step perimeter_ctl node revoke "$(cat revoked)" --reason "$hostile" --yes
    perimeter_step perimeter_ctl audit note "$(printf 'W%.0s' {1..1000})"
    perimeter_step perimeter_ctl audit note "$hostile"
    perimeter_web_interval_s=5 perimeter_web_start

    port=$(free_ports 1)
    process_start chromedriver env "HOME=$perimeter" "TMPDIR=$perimeter" chromedriver "--port=$port"
    eventually 30 chromedriver -- get --fail "http://127.0.0.1:$port/status"
    export DRIVER=http://127.0.0.1:$port
    # Chromium does not start as root with its sandbox.
    DRIVER+=/session/$(drive session "$(jq -n --argjson uid "$(id -u)" '{capabilities: {alwaysMatch: {
        "goog:loggingPrefs": {browser: "ALL"},
        "goog:chromeOptions": {args: (["headless", "disable-gpu", "disable-background-networking", "no-proxy-server",
            "hide-scrollbars", "disable-component-update", "host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]
            + if $uid == 0 then ["no-sandbox"] else [] end)}}}}')" | jq -er .sessionId)
}

teardown_file() {
    load_support
    perimeter_finish
}

setup() {
    load_support
    cd "$perimeter" || return 1
    screen 1280 light
    visit paused
}

# drive COMMAND JSON: a request of the W3C WebDriver protocol.
drive() {
    local answer

    answer=$(get --fail-with-body --max-time 120 --json "$2" "$DRIVER/$1") || {
        echo "$answer" >&2
        return 1
    }
    jq -r .value <<<"$answer"
}

devtools() {
    drive goog/cdp/execute "$(jq -n "{cmd: \"$1\", params: $2}")"
}

# screen WIDTH light|dark
screen() {
    devtools Emulation.setDeviceMetricsOverride "{width: $1, height: 900, deviceScaleFactor: 1, mobile: false}"
    devtools Emulation.setEmulatedMedia "{features: [{name: \"prefers-color-scheme\", value: \"$2\"}]}"
}

visit() {
    drive url "{\"url\": \"${url:-$(perimeter_web_url)/}?view=$1\"}"
}

evaluate() {
    drive execute/sync "$(jq -n --arg script "$1" '{$script, args: []}')"
}

# shows SELECTOR TEXT
shows() {
    local text

    text=$(evaluate "return document.querySelector('$1').innerText") || return 2
    [[ $text == *"$2"* ]]
}

# act XPATH click|value [TEXT]
act() {
    local element

    element=$(drive element "$(jq -n --arg value "$1" '{using: "xpath", $value}')" | jq -er '.[]')
    drive "element/$element/$2" "$(jq -n --arg text "${3:-}" '{$text}')"
}

screenshot() {
    [ -z "${TCCP_SCREENSHOTS:-}" ] ||
        devtools Page.captureScreenshot '{captureBeyondViewport: true}' | jq -r .data |
        base64 -d >"$TCCP_SCREENSHOTS/$1.png"
}

# Prints the texts whose contrast is below the 4.5 to 1 of WCAG 2, level AA.
faint_texts() {
    evaluate '
        const luminance = color => color.match(/[\d.]+/g).slice(0, 3).map(value => value / 255)
            .map(value => value <= 0.04045 ? value / 12.92 : ((value + 0.055) / 1.055) ** 2.4)
            .reduce((sum, value, i) => sum + value * [0.2126, 0.7152, 0.0722][i], 0.05);
        const background = element => {
            const color = getComputedStyle(element).backgroundColor;
            return color.startsWith("rgba") ? background(element.parentElement) : color;
        };
        return [...document.querySelectorAll("body *")].filter(element => {
            const ratio = luminance(getComputedStyle(element).color) / luminance(background(element));
            return element.innerText && Math.max(ratio, 1 / ratio) < 4.5;
        }).map(element => element.innerText)'
}

@test "trouble is on the first screen, and leads each list" {
    eventually 90 web -- page_has '>paused<\|>lost<'
    visit paused
    shows '#problems' 'revoked'
    [ "$(evaluate 'return document.querySelector("#nodes code").getBoundingClientRect().bottom < innerHeight')" = true ]
    shows '#nodes tbody' "tccpctl node explain $(cat revoked)"
    shows '#vms tbody' "$(cat revoked)"
    shows '#vms footer' '1,990 more'
    [ "$(perimeter_web_get / | wc -c)" -lt 100000 ]
}

@test "the page has no script, loads nothing, and violates no policy" {
    [ "$(evaluate 'return document.scripts.length + performance.getEntriesByType("resource").length')" = 0 ]
    [ "$(evaluate 'return getComputedStyle(document.querySelector("main")).display')" = grid ]
    [ "$(drive se/log '{"type": "browser"}')" = '[]' ]
}

@test "all text is legible in light and in dark" {
    local scheme backgrounds=()

    for scheme in light dark; do
        screen 1280 $scheme
        screenshot $scheme
        [ "$(faint_texts)" = '[]' ]
        backgrounds+=("$(evaluate 'return getComputedStyle(document.body).backgroundColor')")
    done
    [ "${backgrounds[0]}" != "${backgrounds[1]}" ]
}

@test "no view is wider than a phone or a tablet" {
    local width view

    for width in 360 768; do
        screen $width light
        for view in nodes members vms disks health events networks paused; do
            visit $view
            [ "$(evaluate 'return document.documentElement.scrollWidth <= innerWidth')" = true ]
        done
        screenshot "width-$width"
    done
}

@test "any VM can be found by paging or searching" {
    act '//*[@id="vms"]//a[.="Show all"]' click
    act '//a[.="Next"]' click
    shows '#vms footer' '51 to 100 of 2,000'
    screenshot list
    act '//input[@name="q"]' value vm1999
    act //button click
    eventually 10 web -- shows '#vms footer' '1 to 1 of 1'
    shows tbody vm1999
}

@test "markup, quotes, newlines and direction marks stay text" {
    visit events
    shows '#events' "$hostile"
    [ "$(evaluate 'return document.querySelectorAll("img, script").length')" = 0 ]
    visit "vms&q=$(jq -nr --arg text "$hostile" '$text + "\n\u202e" | @uri')"
    [ "$(evaluate 'return document.forms[0].q.value')" = "$hostile"'\u000a\u202e' ]
    [ "$(evaluate 'return document.querySelectorAll("img, script").length')" = 0 ]
}

@test "the overview updates by itself" {
    act '//a[.="Resume"]' click
    perimeter_ctl audit note 'written while the page was open'
    eventually 60 web -- shows '#events' 'written while the page was open'
}

@test "a customer's links keep the token, and lead to no node" {
    personal_start carol --no-browser
    eventually 30 carol -- personal_has '1,990 more'
    visit paused
    screenshot customer
    refute shows body "$(cat revoked)"
    act '//nav/a[.="Events"]' click
    shows '#events tbody' vm
    refute shows body "$(cat revoked)"
    process_end carol
}

@test "a VM's page loads by itself, is legible, fits a phone and violates no policy" {
    local width scheme

    personal_start carol --no-browser
    eventually 30 carol -- personal_has '1,990 more'
    visit 'vms&q=vm1999'
    act '//a[.="vm1999"]' click
    eventually 30 carol -- shows '#chain' 'Key holders'
    visit "paused&vm=$(vm_id vm1999)"
    shows '#releases' Launch
    for width in 360 1280; do
        for scheme in light dark; do
            screen $width $scheme
            screenshot "vm-$width-$scheme"
            [ "$(faint_texts)" = '[]' ]
            [ "$(evaluate 'return document.documentElement.scrollWidth <= innerWidth')" = true ]
        done
    done
    [ "$(evaluate 'return document.scripts.length + performance.getEntriesByType("resource").length')" = 0 ]
    refute grep 'Content Security Policy' <<<"$(drive se/log '{"type": "browser"}')"
    process_end carol
}
