#!/bin/sh
# manual_page.sh PROGRAM ABOUT VERSION: the manual page of a program, made from its --help.
# Needs sh, sed and awk alone. Of a program whose help lists verbs, each verb's own help follows.
set -eu
program=$1 about=$2 version=$3
name=$(basename "$program")
help=$("$program" --help)

# Headings, options and verbs are told by how Cairn's programs write their help: options begin with
# two blanks and two dashes, other indented lines are examples or tables and stay as they are.
to_man() {
  awk -v level="$1" '
    function escaped(text) {
      gsub(/\\/, "\\e", text)
      gsub(/-/, "\\-", text)
      if (text ~ /^[.\047]/) text = "\\&" text
      return text
    }
    function literal(on) {
      if (on && !in_literal) print ".nf"
      if (!on && in_literal) print ".fi"
      in_literal = on
    }
    /^usage: / { in_usage = 1; sub(/^usage: /, ""); heading("SYNOPSIS") }
    function heading(text) {
      literal(0)
      if (level == "verb") { if (text != "SYNOPSIS") print ".PP\n" escaped(text) ":" }
      else print ".SH " text
    }
    /^$/ {
      literal(0)
      if (in_usage && level != "verb") print ".SH DESCRIPTION"
      else print ".PP"
      in_usage = 0
      ended = 0
      next
    }
    in_usage { literal(1); sub(/^ +/, ""); print escaped($0); next }
    /^[A-Za-z][A-Za-z ,]*:$/ {
      sub(/:$/, "")
      heading(level == "verb" ? $0 : $0 == "flags" ? "OPTIONS" : toupper($0))
      next
    }
    /^  --[a-z]/ {
      literal(0)
      sub(/^  /, "")
      text = ""
      if (match($0, /  +/)) { text = substr($0, RSTART + RLENGTH); $0 = substr($0, 1, RSTART - 1) }
      flag = $1
      sub(/^[^ ]+ ?/, "")
      print ".TP\n\\fB" escaped(flag) "\\fR" ($0 == "" ? "" : " \\fI" escaped($0) "\\fR")
      if (text != "") print escaped(text)
      next
    }
    /^                    / && !in_literal { sub(/^ +/, ""); print escaped($0); next }
    /^ / { literal(1); print escaped($0); next }
    # A line that ends a sentence is not filled up with the next one.
    { literal(0); if (ended) print ".br"; print escaped($0); ended = /[.:]$/ }
    END { literal(0) }'
}

printf '.TH %s 1 "" "Cairn %s" "Cairn"\n' "$(printf '%s' "$name" | tr '[:lower:]' '[:upper:]')" \
  "$version"
printf '.SH NAME\n%s \\- %s\n' "$name" "$about"
printf '%s\n' "$help" | to_man page

verbs=
case $help in
  "usage: $name [flags] COMMAND"*)
    verbs=$(printf '%s\n' "$help" | sed -n '/^flags:/q; s/^  \([a-z][a-z-]*\) .*/\1/p' | uniq)
    echo '.SH COMMANDS'
    ;;
esac
for verb in $verbs; do
  [ "$verb" != completion ] || continue
  printf '.SS %s\n' "$verb"
  "$program" help "$verb" | to_man verb
done

echo '.SH SEE ALSO'
separator=
for other in kvd kvctl kvbench kvsim; do
  [ "$other" != "$name" ] || continue
  printf '%s\\fB%s\\fR(1)' "$separator" "$other"
  separator=', '
done
echo
