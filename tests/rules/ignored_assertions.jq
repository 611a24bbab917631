# Finds assertions that cannot fail a test. Reads the syntax trees of all test scripts (`shfmt --to-json`), since one
# script calls the functions of another, and prints a line for each finding.
#
# Bats relies on `set -e`, which ignores a failure of `a` in `a && b`, and any result of `! a`, unless that statement
# gives its function's exit status. `set -e` is also off in a function that is called as a condition, so there even a
# plain `[ a ]` counts only as the last statement.

# The numbers that shfmt 3.6 prints for these operators. The rule's own tests fail if they change.
def is_and: .Type == "BinaryCmd" and .Op == 10;
def is_or: .Type == "BinaryCmd" and .Op == 11;

def words: [.Args[]? | .Parts[0].Value // ""];
def calls(names): .Type == "CallExpr" and (.Args[0].Parts[0].Value | IN(names));
def is_test:
    .Type == "TestClause" or calls("[", "test", "refute") or (calls("grep") and (words[1] | test("^-[a-zA-Z]*q")));

def jumps: calls("return", "exit", "break", "continue", "skip") or (.Type == "Block" and (.Stmts[-1].Cmd | jumps));
def assigns: .Type == "CallExpr" and .Args == null;

# `a && return` and `a && name=value` are conditionals. So is a list that begins with an assignment or `local`, or with a
# command that only prepares something, and that does not end in a test.
def is_harmless:
    (.Y.Cmd | jumps or assigns)
    or ((.Y.Cmd | is_test | not)
        and (last(recurse(select(is_and) | .X.Cmd)) | assigns or .Type == "DeclClause" or calls("printf", "rm")));

# A statement or command, and every statement and command below it. Words are left out, which is much faster than `..`.
def nodes: recurse(.Cmd, .Body, .Else, .X, .Y, .Stmts[]?, .Cond[]?, .Then[]?, .Do[]?, .Items[]? | objects);

# The statements that give this statement its status.
def results:
    if .Negated or .Background then .
    elif .Cmd.Type == "Block" then .Cmd.Stmts[-1] // empty | results
    elif .Cmd.Type == "IfClause" then .Cmd | recurse(.Else // empty) | .Then[-1] // empty | results
    elif .Cmd.Type == "CaseClause" then .Cmd.Items[]?.Stmts[-1] // empty | results
    elif .Cmd | is_or then .Cmd.Y | results
    else . end;

def saves_status: .Cmd.Assigns[0].Value.Parts[0].Param.Value == "?";

# The statements whose status only `set -e` can act on: all but the last of a list, and all in the body of a loop.
def unread:
    nodes
    | ((.Stmts, .Then) // empty | .[range(length - 1) as $i | select(.[$i + 1] | saves_status | not) | $i]), .Do[]?
    | results | select(.Background | not);

def called: nodes | select(.Type == "CallExpr") | words[0] // empty;

def called_as_conditions:
    nodes
    | (select(calls("refute", "run")) | words[1:] | map(select(test("^[a-z]")))[0]),
      (select(calls("wait_until")) | words[2]),
      (select(calls("eventually")) | words | .[(index(["--"]) // 0) + 1]),
      (.Cond[]?, select(.Negated), (select(is_and or is_or) | .X) | called)
    | strings;

# Adds what these functions call, since `set -e` stays off there too.
def with_callees($callees):
    (. + [$callees[.[]][]?] | unique) as $more | if $more == . then . else $more | with_callees($callees) end;

def functions: nodes | select(.Type == "FuncDecl");

def report($file; $text): "\($file):\(.Pos.Line): \($text)";

# Each bats file has its own names, and shares those of all other scripts.
def condition_names:
    (reduce (.[].calls[]) as $function ({}; .[$function.name] += $function.callees)) as $callees
    | [.[].conditions[]] | unique | with_callees($callees);

[inputs
 | .Name as $file
 | {is_shared: ($file | endswith(".bats") | not),
    conditions: [called_as_conditions],
    calls: [functions | {name: .Name.Value, callees: [.Body | called] | unique}],
    findings: [unread
        | if .Negated then report($file; "the result of `! command` is ignored here; use refute")
          elif .Cmd | is_and and (is_harmless | not) then
              report($file; "a failure before && is ignored here; write one assertion a line, or use if")
          else empty end],
    if_condition: [functions | .Name.Value as $name | .Body | unread | select(.Cmd | is_test)
        | {$name, finding: report($file; "\($name) is called as a condition, which ignores this test; add `|| return`")}]}]
| map(select(.is_shared)) as $shared
| [.[].findings[],
   (.[] | select(.is_shared | not) | [.] + $shared | condition_names as $names
    | .[].if_condition[] | select(.name | IN($names[])) | .finding)]
| unique[]
