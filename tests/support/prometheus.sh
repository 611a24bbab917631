# A real Prometheus with the shipped alert rules. Sourced by bash, after processes.sh. Its port is fixed, so it needs a
# network of its own; if that is not the caller's, $prometheus_enter is a command that enters it.
#
# Each minute in the rules is shortened to TCCP_ALERT_MINUTE_S seconds (default 2), and the thresholds are as shipped.
# tests/system/monitoring/alert_rules.yml checks the real durations.
# shellcheck shell=bash disable=SC2154  # run is the caller's

minute_s=${TCCP_ALERT_MINUTE_S:-2}
monitoring=$TOP_SRCDIR/packaging/monitoring
prometheus_address=127.0.0.1:9090
prometheus_enter=()

# prometheus_start HOST:PORT: scrapes the tccp-web there.
prometheus_start()
{
    mkdir -p "$run"
    perl -pe "s/(for: |\[)(\d+)m/\$1 . \$2 * $minute_s . 's'/ge" "$monitoring/tccp-alerts.yml" >"$run/rules.yml"
    cat >"$run/prometheus.yml" <<END
global: {scrape_interval: 1s, evaluation_interval: 1s}
rule_files: [rules.yml]
scrape_configs: [{job_name: tccp, static_configs: [{targets: ["$1"]}]}]
END
    process_start prometheus "${prometheus_enter[@]}" prometheus --config.file="$run/prometheus.yml" \
        --storage.tsdb.path="$run/tsdb" --web.listen-address=$prometheus_address
    wait_until 120 has_data 'tccp_up == 1'
}

query()
{
    "${prometheus_enter[@]}" curl --silent --fail --noproxy '*' --max-time 10 --data-urlencode "query=$1" \
        "http://$prometheus_address/api/v1/query" | jq -c .data.result
}

has_data()
{
    [ "$(query "$1" | jq 'any(.value[1] != "NaN")')" = true ]
}

# is_firing ALERT [MATCHERS]
is_firing()
{
    has_data "ALERTS{alertstate='firing', alertname='Tccp$1', ${2:-}}"
}

fires()
{
    wait_until $((120 + 30 * minute_s)) is_firing "$@"
}

# resolves [MATCHERS]: waits until no such alert is pending or firing, although the metrics are there.
resolves()
{
    wait_until $((120 + 30 * minute_s)) has_data "absent(ALERTS{${1:-}}) and on () tccp_up == 1"
}

# none_fired_since MOMENT, which is an earlier value of $SECONDS.
none_fired_since()
{
    diff <(echo '[]') <(query "count_over_time(ALERTS{alertstate='firing'}[$((SECONDS - $1 - 2))s])")
}

# Fails unless each query of the dashboard returns data.
dashboard_check()
{
    local expression expressions

    mapfile -t expressions < <(jq -r --arg instance "$(query tccp_up | jq -r '.[0].metric.instance')" \
        '.panels[].targets[]?.expr | gsub("\\$instance"; $instance) | gsub("\\$__rate_interval"; "5m")' \
        "$monitoring/tccp-dashboard.json")
    [ ${#expressions[@]} -gt 20 ] || return
    for expression in "${expressions[@]}"; do
        echo "$expression"
        has_data "$expression" || return
    done
}
