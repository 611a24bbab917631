# nginx as an image store on loopback, with the configuration that docs/operate/image-store.md prints. Sourced by bash, after
# processes.sh. Set $perimeter and $run as for perimeter.sh, and $TOP_SRCDIR.
#
#   store_server_start [IP] starts it in $perimeter/store, and writes its URL to $perimeter/store/url
#   store_server_config     prints the lines for tcd.conf
#   store_server_logins ID  runs the manual's commands that give logins to the nodes and to that customer
#   store_server_curl ...   curl, trusting its certificate
# shellcheck shell=bash disable=SC2154  # perimeter and run are the caller's

# store_manual_block LANGUAGE: that block of the manual, with our paths.
store_manual_block()
{
    sed -n "/^\`\`\`$1\$/,/^\`\`\`\$/{/^\`/!p}" "$TOP_SRCDIR/docs/operate/image-store.md" |
        sed -E -e "s,/etc/tccp/store-logins,$perimeter/logins," -e "s,/(etc|srv)/tccp-store,$perimeter/store,g"
}

store_server_curl()
{
    curl -s --noproxy '*' --cacert "$perimeter/store/certificate.pem" "$@"
}

store_server_start()
{
    local store=$perimeter/store ip=${1:-127.0.0.1} address

    address=$ip:$(free_ports 1)
    mkdir -p "$store/objects" "$store/incoming" "$perimeter/logins"
    printf 'https://%s\n' "$address" >"$store/url"
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=store \
        -addext "subjectAltName=IP:$ip" -keyout "$store/key.pem" -out "$store/certificate.pem" 2>/dev/null
    cat >"$store/nginx.conf" <<END
load_module /usr/lib/nginx/modules/ngx_http_dav_ext_module.so;
daemon off;
user root;
pid $store/pid;
events {}
http {
    access_log $store/requests;
    $(store_manual_block nginx | sed "s/listen 443/listen $address/")
}
END
    process_start nginx /usr/sbin/nginx -e stderr -c "$store/nginx.conf"
    wait_until 60 store_server_curl -o /dev/null "https://$address/"
}

store_server_config()
{
    printf 'image-store = "%s/"\nimage-store-ca = "%s/store/certificate.pem"\nimage-store-logins = "%s/logins"\n' \
        "$(cat "$perimeter/store/url")" "$perimeter" "$perimeter"
}

store_server_logins()
{
    store_manual_block sh | key_id=$1 sh -e
}

# store_server_restart [DIRECTIVES]: starts it again, with these added to the manual's server block.
store_server_restart()
{
    local store=$perimeter/store

    process_end nginx
    sed "/^server {/a\\ ${1:-}" "$store/nginx.conf" >"$store/changed.conf"
    process_start nginx /usr/sbin/nginx -e stderr -c "$store/changed.conf"
    wait_until 60 store_server_curl -o /dev/null "$(cat "$store/url")/"
}
