# Counts how many of the project's own lines each holder of keys links (docs/internals/architecture.md, "The trusted
# base"). rules.sh sources this file, and build-aux/linked-lines prints the table.
#
# A source file counts as a whole, with the header of the same name, if a program has one of its external symbols. The
# linker adds or omits whole object files, so the count needs no debug information and no particular optimization.
# shellcheck shell=bash disable=SC2154  # top and built are the caller's

# PROGRAM, and the source of its main().
SIZE_PROGRAMS='
cli/tccp-share                   cli/share/main.c
nodeagent/nodeagent              nodeagent/main.c
nodeagent/launcher/tccp-launcher nodeagent/launcher/main.c
nodeagent/launcher/tccp-disk     nodeagent/helpers/disk/main.c
nodeagent/launcher/tccp-tpm      nodeagent/helpers/tpm/main.c
nodeagent/launcher/tccp-monitor  nodeagent/helpers/monitor/main.c
appliance/init/tccp-init         appliance/init/main.c
appliance/init/early-init        appliance/init/early.c
tcd/tcd                          tcd/main.c
cli/tccpctl                      cli/main.c
'
# The code that decides a release is no program. It is these files and all that a linker would add to them.
SIZE_DECISION='lib/protocol/share/share_verifier.c lib/perimeter/bundle.c lib/attest/reference_set.c'

# A closed node's programs that have a VM's keys, see its plaintext or stay root.
SIZE_NODE='nodeagent tccp-launcher tccp-disk tccp-tpm tccp-monitor tccp-init early-init'
# NAME, and the programs that it consists of. A file that several of them link counts once.
SIZE_UNIONS="
base-with-share    $SIZE_NODE tccp-share
base-without-share $SIZE_NODE tcd
"
# NAME, and its largest size.
SIZE_LIMITS='
release-decision 19000
tccp-share       30000
base-with-share  110000
'

# Prints "NAME FILE" for each source file that a program, the decision or a union links.
linked_sources()
{
    local program main

    {
        symbols | sed 's/^/SYMBOL /'
        while read -r program main; do
            [ -f "$built/$program" ] || continue
            printf 'MAIN %s %s\n' "${program##*/}" "$main"
            nm -g --defined-only "$built/$program" | sed "s|.* |HAS ${program##*/} |"
        done <<<"$SIZE_PROGRAMS"
        sed '/^$/d; s/^/UNION /' <<<"$SIZE_UNIONS"
    } | awk -v roots="$SIZE_DECISION" -v everywhere=" $DEFINED_BY_EVERY_PROGRAM " '
        function add(name, file) {
            if (linked[name, file]++) return 0
            files[name] = files[name] " " file
            print name, file
            return 1
        }
        function pull(file,    wanted, i) {
            if (!add("release-decision", file)) return
            for (i = split(imports[file], wanted); i > 0; i--) if (wanted[i] in definer) pull(definer[wanted[i]])
        }
        $1 == "SYMBOL" && $3 == "U" { imports[$2] = imports[$2] " " $4; next }
        $1 == "SYMBOL" && !index(everywhere, " " $4 " ") { definer[$4] = $2 }
        $1 == "MAIN" { add($2, $3) }
        $1 == "HAS" && $3 in definer { add($2, definer[$3]) }
        $1 == "UNION" { for (i = 3; i <= NF; i++) for (j = split(files[$i], part); j > 0; j--) add($2, part[j]) }
        END { for (i = split(roots, root); i > 0; i--) pull(root[i]) }'
}

# Prints "NAME LINES MORE" for each of them. MORE is the size of the other headers that its files include, directly or
# not, such as those without a source file.
linked_lines()
{
    {
        (cd "$top" && sources | xargs -r -d '\n' wc -l) | sed 's/^/LINES /'
        includes | sed 's/^/INCLUDE /'
        linked_sources | sed 's/^/LINKED /'
    } | awk '
        function reach(name, file,    headers, i) {
            if (reached[name, file]++) return
            all[name] += lines[file]
            for (i = split(included[file], headers); i > 0; i--) reach(name, headers[i])
        }
        $1 == "LINES" { lines[$3] = $2 }
        $1 == "INCLUDE" && $4 == "quote" { included[$2] = included[$2] " " $5 }
        $1 == "LINKED" {
            header = $3; sub(/c$/, "h", header)
            if (!($2 in own)) order[++count] = $2
            own[$2] += lines[$3] + lines[header]
            reach($2, $3); reach($2, header)
        }
        END { for (i = 1; i <= count; i++) print order[i], own[order[i]], all[order[i]] - own[order[i]] }'
}

# size_limit NAME: prints its limit, if it has one.
size_limit()
{
    awk -v name="$1" '$1 == name { print $2 }' <<<"$SIZE_LIMITS"
}

rule_the_holders_of_keys_are_small()
{
    local name lines limit

    linked_lines | while read -r name lines _; do
        limit=$(size_limit "$name")
        [ -z "$limit" ] || [ "$lines" -le "$limit" ] ||
            printf '%s: links %d lines, more than %d; build-aux/linked-lines build %s lists the files\n' \
                "$name" "$lines" "$limit" "$name"
    done
}

# Prints what the tables above name and the trees lack. Such a program would count as empty.
sizes_missing()
{
    local program main

    while read -r program main; do
        [ -z "$program" ] || [ -f "$built/$program" ] || printf '%s: not built\n' "$program"
        [ -z "$program" ] || grep -qs '^int main(' "$top/$main" || printf '%s: has no main()\n' "$main"
    done <<<"$SIZE_PROGRAMS"
    for main in $SIZE_DECISION; do
        [ -f "$top/$main" ] || printf '%s: not there\n' "$main"
    done
}
