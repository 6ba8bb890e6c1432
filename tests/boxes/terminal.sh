# shellcheck shell=bash
# The owner, a user with sudo who sits at a terminal of 80 columns. The caller sets $out.

owner=alice

# answers maps each question that dfs may ask to the owner's answer. An empty one takes the proposal.
# The owner types a mount point as its number in the list of file systems.
declare -A answers=()

add_owner() {
	on "$1" "useradd --create-home --shell /bin/bash $owner && cp dfs_*.deb ~$owner && cp /etc/ssh/{root,$owner}.keys"
	on "$1" "echo '$owner ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/owner"
}

# as_owner NAME LINE types a line, and answers its questions. The screens are kept in logs/NAME.screen.
as_owner() {
	local screen keyboard pid status=0
	echo "$1\$ $2" >>"$out/logs/$1.screen"
	rm -f "$out"/run/{screen,keyboard}
	mkfifo "$out"/run/{screen,keyboard}
	TERM=xterm timeout 5m nsenter --net="/run/netns/$1" ssh -tt -F "$out/run/ssh_config" "$owner@127.0.0.1" \
		"stty cols 80 rows 24 && exec bash -e -o pipefail -c ${2@Q}" <"$out/run/keyboard" >"$out/run/screen" 2>&1 &
	pid=$!
	exec {keyboard}>"$out/run/keyboard" {screen}<"$out/run/screen"
	answer_questions "$keyboard" <&"$screen" 3>>"$out/logs/$1.screen" || kill $pid
	wait $pid || status=$?
	exec {keyboard}>&- {screen}<&-
	cat "$out/run/output"
	return $status
}

# answer_questions KEYBOARD reads a screen to its end, and copies it to descriptor 3. It fails at a question that has no
# answer, and at one that is repeated because dfs has refused the answer.
answer_questions() {
	local character line='' question previous=''
	# apt leaves terminal codes before the next program's first prompt.
	local prompt='^(.*\?) (\[.*\]|\(yes or no\)) $' password_prompt='(New password|The same again|Paste the token)[a-z ()]*: $'
	: >"$out/run/output"
	while IFS= read -r -N 1 character; do
		printf %s "$character" >&3
		line+=$character
		if [ "$character" = $'\n' ]; then
			printf %s "${line//$'\r'/}" >>"$out/run/output"
			line=''
		elif [[ $character == ' ' && ($line =~ $prompt || $line =~ $password_prompt) ]]; then
			question=${BASH_REMATCH[1]}
			if [[ ! -v answers[$question] || $question == "$previous" ]]; then
				echo "the owner has no answer to: $line" >>"$out/run/output"
				return 1
			fi
			previous=$question
			with_numbers "${answers[$question]}" >&"$1"
		fi
	done
}

with_numbers() {
	local word number words=()
	for word in $1; do
		number=$(awk -v point="$word" '$1 ~ /^[0-9]+$/ && $2 == point { last = $1 } END { print last }' "$out/run/output")
		words+=("${number:-$word}")
	done
	echo "${words[*]}"
}

# advice PATTERN prints the command in the last output that matches.
advice() { grep -oE -m 1 -- "$1" "$out/run/output"; }
