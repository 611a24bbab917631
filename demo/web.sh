# tccp-web for a perimeter of perimeter.sh. Sourced by bash, after that file.
#
#   perimeter_web_configure [PORT]   makes a key and a configuration in $perimeter/web/; the default is a free port
#   perimeter_web_admit              adds that key as the auditor "web"
#   perimeter_web_run                starts the process "web"
#   perimeter_web_start [PORT]       does all three, and waits until it has reached the leader
#   perimeter_web_url                prints its address, without a slash at the end
#   perimeter_web_get PATH           prints what it serves there
# shellcheck shell=bash disable=SC2154  # perimeter and programs are the caller's

perimeter_web_configure()
{
    local address=127.0.0.1:${1:-$(free_ports 1)}

    mkdir -p "$perimeter/web"
    printf 'http://%s\n' "$address" >"$perimeter/web/url"
    cat >"$perimeter/web/tccp-web.conf" <<END
addr = {$(perimeter_addresses | sed '/^--addr/d; s/.*/"&"/' | paste -sd,)}
perimeter = "$(cat "$perimeter/id")"
identity = "$perimeter/web/auditor.key"
listen = "$address"
page-listen = "$address"
interval-s = ${perimeter_web_interval_s:-1}
END
    perimeter_step perimeter_tool user new web --no-passphrase --out "$perimeter/web/auditor.key"
}

perimeter_web_admit()
{
    perimeter_step perimeter_ctl user add web --role auditor --public-key "$perimeter/web/auditor.key.pub"
}

# In a test, $programs may be a release that has no tccp-web.
perimeter_web_run()
{
    process_start web env "XDG_STATE_HOME=$perimeter/web" "${TOP_BUILDDIR:-$programs}/web/tccp-web" \
        --config="$perimeter/web/tccp-web.conf"
}

perimeter_web_start()
{
    perimeter_web_configure "${1:-}" && perimeter_web_admit && perimeter_web_run &&
        wait_until 60 perimeter_logged web ' connected '
}

perimeter_web_url()
{
    cat "$perimeter/web/url"
}

perimeter_web_get()
{
    curl --silent --fail --noproxy '*' --max-time 10 "$(perimeter_web_url)$1"
}
