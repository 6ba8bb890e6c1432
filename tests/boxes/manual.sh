# shellcheck shell=bash
# Types the command lines of the manual, as the pages have them. The caller sets $out.

# stands_for maps a placeholder to its value. A machine's name as a placeholder also applies to prompts.
declare -A stands_for=()
tokens=() # the unused ones of the last line that has printed any
enrols='dfs (join|login|setup -( |$)|share enable -( |$))'
password=open-sesame # the reply to every prompt for one

# command_lines PAGE [HEADING] prints the commands of a page, or of one section without its subsections. Those are the
# indented lines, and the lines with a prompt in console blocks. It joins continued lines.
command_lines() {
	awk -v wanted="${2:-}" '
		/^ *```/ { fenced = !fenced; console = /```console/; next }
		!fenced && /^#+ / { heading = $0; sub(/^#+ /, "", heading) }
		wanted != "" && heading != wanted { next }
		continued || !fenced && /^    / || console && /^ *[a-z0-9]+[#$] / {
			sub(/^ +/, "")
			continued = sub(/\\$/, "")
			if (continued) printf "%s", $0; else print
		}' "$1"
}

# chapter PAGE HEADING prints a section of the second level with its subsections. It fails if there is none.
chapter() {
	awk -v wanted="## $2" '/^## / { inside = $0 == wanted } inside' "$1" | grep '' ||
		{ echo "$1 has no section: $2" >&2; return 1; }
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
	local machine=$1 line=$2 prompt='#' token='' printed_tokens
	if [[ $line =~ ^([a-z0-9]+)([#$])\ (.*) ]]; then
		machine=${stands_for[${BASH_REMATCH[1]}]:-${BASH_REMATCH[1]}}
		prompt=${BASH_REMATCH[2]}
		line=${BASH_REMATCH[3]}
	fi
	echo "$machine$prompt $line"
	if [[ $line =~ $enrols ]]; then
		token=${tokens[0]:-}
		tokens=("${tokens[@]:1}")
	fi
	if [ "$prompt" = '$' ]; then
		answers['Paste the token']=$token
		as_owner "$machine" "$(fill_in "$line")" || return
	else
		line=$(fill_in "$line")
		[ -z "$token" ] || line=$(sed -E "s/(sudo )?dfs (join|login|setup|share enable)/echo $token | &/" <<<"$line")
		on "$machine" "$line" <<<"${3:-$password$'\n'$password}" 2>&1 | tee "$out/run/output" || return
	fi
	if [ -z "$token" ] && printed_tokens=$(grep -oE 'dfs1[a-z0-9]{40,}' "$out/run/output"); then
		mapfile -t tokens <<<"$printed_tokens"
	fi
}

printed() { grep -qE -- "$1" "$out/run/output"; }

# follow PAGE HEADING [MACHINE [TEXT]] types each line of a section. It stops before a line that contains TEXT.
follow() {
	local lines line
	mapfile -t lines < <(command_lines "$1" "$2")
	[ ${#lines[@]} -gt 0 ]
	for line in "${lines[@]}"; do
		[[ -z ${4:-} || $line != *"$4"* ]] || break
		echo "$line" >>"$out/run/covered"
		enter "${3:-}" "$line"
	done
}

# type_line PAGE TEXT MACHINE [INPUT] types one line.
type_line() {
	local line
	line=$(find_line "$1" "$2") || return
	enter "$3" "$line" "${4:-}"
}

# type_as_root PAGE TEXT MACHINE [INPUT] types one line as root on that machine, whatever its prompt.
type_as_root() {
	local line
	line=$(find_line "$1" "$2") || return
	enter "$3" "${line#*[#$] }" "${4:-}"
}

# start_line PAGE TEXT MACHINE UNIT types a line that keeps running. systemctl stop UNIT is its Ctrl-C.
start_line() {
	local line
	line=$(find_line "$1" "$2")
	line=$(fill_in "$line")
	enter "$3" "systemd-run --quiet --unit $4 --same-dir --setenv HOME --property KillSignal=INT bash -c ${line@Q}"
}

# text_to_cover prints the parts of the manual whose commands a run of all steps must type.
text_to_cover() {
	local heading
	cat README.md docs/guides/{disks,moving,backup,household,encryption}.md
	chapter docs/guides/other-servers.md 'Share one directory over SFTP, WebDAV or 9P'
	for heading in 'Undelete files' 'Roll back a file or a folder' 'Get a file from a backup' 'Recover from a dead SSD' \
		'Restore after a fire' 'Restore files with lost data'; do
		chapter docs/guides/recovery.md "$heading"
	done
}

step_coverage() {
	say "no line of the covered pages was left out"
	local disks=docs/guides/disks.md heading
	{
		command_lines README.md dfs                                # needs a checkout and Go; tests/dev runs the demo
		command_lines README.md 'Try the demo'                     # the same
		find_line docs/guides/other-servers.md 'sudo mount -t 9p ' # needs a kernel module; make test-vm has it
		command_lines $disks 'While you wait for the new disk'     # needs a disk that stays away; tests/pool has them
		command_lines docs/guides/encryption.md 'Move a store'     # needs a further device; tests/encryption copies one
		# These need disks that are half full. tests/recipes types them.
		for heading in 'On disks that hold files' Move Verify; do command_lines docs/guides/moving.md "$heading"; done
	} >>"$out/run/covered"
	text_to_cover >"$out/run/to-cover"
	if command_lines "$out/run/to-cover" | grep -vxF -f "$out/run/covered"; then
		echo "no step types these lines of the manual"
		return 1
	fi
}
