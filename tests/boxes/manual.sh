# shellcheck shell=bash
# Types the command lines of the manual, as the pages have them. The caller sets $out.

# stands_for maps a placeholder to its value. TOKEN is the last token that a line has printed.
declare -A stands_for=()
password=open-sesame # the reply to every prompt for one

# command_lines PAGE [HEADING] prints the indented lines of a page, or of one section. It joins continued lines.
command_lines() {
	awk -v wanted="${2:-}" '
		/^```/ { fenced = !fenced }
		fenced { next }
		/^#+ / { heading = $0; sub(/^#+ /, "", heading) }
		/^    / && (wanted == "" || heading == wanted) {
			sub(/^ +/, "")
			if (sub(/\\$/, "")) printf "%s", $0; else print
		}' "$1"
}

# find_line PAGE TEXT prints the first command line that contains TEXT, and counts it as covered.
find_line() {
	grep -m 1 -F -- "$2" <<<"$(command_lines "$1")" | tee -a "$out/run/covered" ||
		{ echo "$1 has no line with: $2" >&2; return 1; }
}

fill_in() {
	local line=$1 word
	for word in "${!stands_for[@]}"; do line=${line//"$word"/"${stands_for[$word]}"}; done
	echo "$line"
}

# enter MACHINE LINE [INPUT] runs a line, on the machine of its prompt if it has one. The output is kept for printed.
# The prompt NAME$ is that of the owner, who has a terminal.
enter() {
	local machine=$1 line=$2 prompt='#' token
	if [[ $line =~ ^([a-z0-9]+)([#$])\ (.*) ]]; then
		machine=${BASH_REMATCH[1]}
		prompt=${BASH_REMATCH[2]}
		line=${BASH_REMATCH[3]}
	fi
	echo "$machine$prompt $line"
	if [ "$prompt" = '$' ]; then
		as_owner "$machine" "$(fill_in "$line")" || return
	else
		on "$machine" "$(fill_in "$line")" <<<"${3:-$password$'\n'$password}" 2>&1 | tee "$out/run/output" || return
	fi
	if token=$(grep -oE -m 1 'dfs1[a-z0-9]{40,}' "$out/run/output"); then stands_for[TOKEN]=$token; fi
}

printed() { grep -qE -- "$1" "$out/run/output"; }

# follow PAGE HEADING [MACHINE] types each line of a section.
follow() {
	local lines line
	mapfile -t lines < <(command_lines "$1" "$2" | tee -a "$out/run/covered")
	[ ${#lines[@]} -gt 0 ]
	for line in "${lines[@]}"; do enter "${3:-}" "$line"; done
}

# type_line PAGE TEXT MACHINE [INPUT] types one line.
type_line() {
	local line
	line=$(find_line "$1" "$2") || return
	enter "$3" "$line" "${4:-}"
}

# start_line PAGE TEXT MACHINE UNIT types a line that keeps running. systemctl stop UNIT is its Ctrl-C.
start_line() {
	local line
	line=$(find_line "$1" "$2")
	line=$(fill_in "$line")
	enter "$3" "systemd-run --quiet --unit $4 --same-dir --setenv HOME --property KillSignal=INT bash -c ${line@Q}"
}

step_coverage() {
	say "no line of the six pages was left out"
	local page
	{
		command_lines README.md dfs                  # needs a checkout and Go; tests/dev runs the demo
		find_line docs/guides/shares.md 'sudo mount -t 9p ' # needs a kernel module; make test-vm has it
		command_lines docs/guides/pool.md 'When a box is missing' # needs a box that is gone; tests/pool has them
		find_line docs/guides/encryption.md 'dfs node recover'    # needs a cluster that is lost; tests/encryption has it
		command_lines docs/guides/encryption.md 'Move a store'    # needs a further device; tests/encryption copies one
	} >>"$out/run/covered"
	for page in README.md docs/guides/{pool,backup,shares,household,encryption}.md; do
		if command_lines "$page" | grep -vxF -f "$out/run/covered"; then
			echo "no step types these lines of $page"
			return 1
		fi
	done
}
