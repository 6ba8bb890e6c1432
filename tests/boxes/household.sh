# shellcheck shell=bash
# The step of story.sh for the lines of household.md. The share runs on box1, and for a while on desk, which is no node.

household=docs/guides/household.md
household_unit=dfs-share@household

step_household() {
	refuse_to_enable
	start_household
	reboot_household
	change_household
	upgrade_household
	household_on_desk
	household_by_samba
	disable_household
}

# refused MACHINE LINE PATTERN expects a line to fail with that message.
refused() {
	if enter "$1" "$2"; then return 1; fi
	printed "$3"
}

# at_terminal PAGE TEXT MACHINE types a line at a terminal, and the password after each of its two prompts.
at_terminal() {
	local line
	line=$(find_line "$1" "$2")
	enter "$3" "rm -f typed; for prompt in 'New password' 'The same again'; do
		until grep -qs \"\$prompt\" typed && stty --all --file \$(<tty) | grep -qw -- -echo; do sleep 0.2; done
		echo $password
	done | script --quiet --return --flush --command 'tty >tty; '${line@Q} /dev/null | tee typed"
	if printed "$password"; then return 1; fi
}

share_pid() { on box1 "systemctl show --value --property MainPID $household_unit"; }
share_certificates() { on box1 'dfs cert ls' | awk '$2 == "share" { print $1 }' | xargs; }

# read_description sets url, sftp_line and fingerprints from the output of dfs share enable.
read_description() {
	url=$(grep -m 1 -oE 'https://\S+' "$out/run/output")
	sftp_line=$(grep -oE 'sftp -P .*' "$out/run/output")
	fingerprints=$(grep -oE '([0-9A-F]{2}:){31}..|SHA256:\S+' "$out/run/output" | xargs)
}

# check_fingerprints compares the printed fingerprints with what clients see.
check_fingerprints() {
	[ "$fingerprints" = "$(on desk 'openssl s_client -connect box1:8443 </dev/null 2>/dev/null |
		openssl x509 -noout -fingerprint -sha256 | cut -d = -f 2
		ssh-keyscan -p 2022 -t ed25519 box1 2>/dev/null | ssh-keygen -l -f - | cut -d " " -f 2' | xargs)" ]
}

curl_on_desk() { on desk "curl --fail --silent --show-error --insecure $*"; }

curl_as() { curl_on_desk --user "$1:$password" "${@:2}"; }

# log_in NAME URL logs in at the share with that address, and leaves the cookie in desk's file "jar".
log_in() { curl_on_desk --cookie-jar jar --data "name=$1" --data "password=$password" "$2.dfs/login"; }

refuse_to_enable() {
	say "dfs share enable refuses, and leaves nothing behind"
	refused box1 'sudo -u nobody dfs share enable' 'with sudo'
	refused box1 'dfs share enable --webdav-listen :443' 'from 1024 up'
	refused box1 'dfs share enable --sftp-listen :7470' 'already in use.*--sftp-listen'
	refused desk 'dfs share enable' 'dfs token create --role share'
	on box1 "systemctl mask --quiet $household_unit"
	refused box1 'dfs share enable' 'is masked'
	on box1 "systemctl unmask --quiet $household_unit && mv /usr/lib/systemd/system/dfs-share@.service . && systemctl daemon-reload"
	refused box1 'dfs share enable' 'is not installed'
	on box1 'mv dfs-share@.service /usr/lib/systemd/system && systemctl daemon-reload'
	on box1 'mkdir -p /var/lib/dfs-share/household && echo damaged >/var/lib/dfs-share/household/sftp_host_key'
	refused box1 'dfs share enable' 'the host key .*sftp_host_key'
	on box1 "! systemctl is-enabled $household_unit && ! test -e /etc/dfs/shares/household.conf"
	on box1 "systemctl show --property ActiveState $household_unit | grep -E '=(inactive|failed)'"
	[ -z "$(share_certificates)" ]
	on box1 'rm -r /var/lib/dfs-share/household'
}

start_household() {
	say "the three commands, and uploads to the printed addresses"
	type_line $household 'dfs share enable' box1
	read_description
	at_terminal $household 'user add anna' box1
	at_terminal $household 'user add ben' box1
	type_line $household 'quota set' box1
	check_fingerprints
	curl_as anna --upload-file large "${url}anna/by-https"
	type_line $household 'sftp -P' desk 'put large /shared/by-sftp'
	on desk 'cmp large /mnt/dfs/home/anna/by-https && cmp large /mnt/dfs/home/shared/by-sftp'
	on desk 'cp large scan.pdf'
	type_line $household 'scp -P' desk
	type_line $household 'restic -r' desk
	on desk 'cmp large /mnt/dfs/home/anna/scan.pdf && test -s /mnt/dfs/home/anna/backup/config'
}

check_logins() {
	check_fingerprints
	[ "$(curl_as anna "${url}anna/by-https" | cksum)" = "$(on desk 'cksum <large')" ]
	enter desk "rm -f got && ${sftp_line/NAME/ben} && cmp large got" 'get /shared/by-sftp got'
}

reboot_household() {
	say "after a reboot of all boxes, the fingerprints and the logins are the same"
	on desk 'sync /mnt/dfs'
	power_off box1 box2 box3
	power_on box1 box2 box3
	eventually on box1 "systemctl is-active $household_unit"
	check_logins
}

change_household() {
	say "a repeated command ends no connection, and replaces a revoked login"
	local before=$fingerprints pid
	pid=$(share_pid)
	enter box1 'dfs share enable'
	read_description
	[[ $fingerprints = "$before" && $(share_pid) = "$pid" && $(share_certificates) = share@box1 ]]
	on box1 'dfs cert revoke share@box1'
	eventually on box1 '(dfs doctor || true) | grep "^problem  *share .*revoked"'
	enter box1 'dfs share enable'
	on box1 '(dfs doctor || true) | grep "^ok  *share"'
	check_logins

	say "a certificate that only root can read, and its renewal"
	local issue='openssl req -x509 -noenc -subj /CN=box -addext subjectAltName=DNS:box -keyout privkey.pem -out fullchain.pem 2>/dev/null'
	on box1 "$issue"
	type_line $household '--tls-cert' box1
	pid=$(share_pid)
	on box1 "$issue"
	enter box1 'dfs share enable'
	read_description
	[[ $url = https://box:8443/ && $(share_pid) = "$pid" ]]
	check_logins

	say "a prefix with characters that systemd interprets"
	enter box1 "dfs share enable --tls-cert '' --prefix '/my \$HOME \"%25i\"'"
	read_description
	[ "$fingerprints" = "$before" ]
	check_logins
	enter box1 "dfs share enable --prefix ''"
	read_description

	say "a bug report has the share's log, and none of its secrets"
	log_in anna "$url"
	curl_on_desk --cookie jar --output /dev/null "${url}anna/by-https"
	on desk "awk 'NF == 7 { print \$7 }' jar | grep ." | on box1 'cat >secrets'
	on box1 "echo $password >>secrets && grep -rh -A 1 'BEGIN.*PRIVATE' /var/lib/dfs-share/household | grep -v -e -- >>secrets
		dfs debug --output report.tar.gz && tar -xOf report.tar.gz >report && rm report.tar.gz
		grep -m 1 'serving.*protocol=sftp' report && ! grep -F -f secrets report"
}

upgrade_household() {
	say "an upgrade leaves the share running, and it returns after a removal and a new installation"
	local pid
	pid=$(share_pid)
	on box1 'dpkg --install dfs_*.deb'
	[ "$(share_pid)" = "$pid" ]
	on box1 "apt remove --yes dfs && ! systemctl is-active $household_unit"
	on box1 'apt install ./dfs_*.deb'
	eventually on box1 "systemctl is-active $household_unit"
	check_logins
}

household_on_desk() {
	say "a box that is no node serves the same people"
	type_line $household 'token create' box1
	type_line $household '# asks for the token' desk
	[ "$(curl_as anna https://desk:8443/anna/by-https | cksum)" = "$(on desk 'cksum <large')" ]
	enter desk 'dfs share disable'
	on box1 "$(grep -o 'dfs cert revoke .*' "$out/run/output")"
}

household_by_samba() {
	say "the manual's Unix user owns the account's files through Samba"
	on desk 'cp /usr/share/dfs/examples/smb.conf /etc/samba && systemctl start smbd'
	follow docs/guides/other-servers.md 'Samba for a household' desk
	on desk "smbclient //127.0.0.1/anna -U anna%$password -c 'put large by-smb'"
	on desk "smbclient //127.0.0.1/household -U anna%$password -c 'put large by-smb'"
	on desk 'systemctl stop smbd'
	curl_as ben --upload-file large "${url}shared/by-smb"
	[ "$(on desk 'stat -c %u:%g /mnt/dfs/home/anna/by-{smb,https}' | xargs)" = "70001:70001 70001:70001" ]
}

disable_household() {
	say "dfs share disable revokes the certificate, and keeps the rest"
	type_line $household 'share disable' box1
	on box1 "! systemctl is-active $household_unit && ! systemctl is-enabled $household_unit"
	[ -z "$(share_certificates)" ]
	enter box1 'dfs share enable'
	check_logins
	on box1 'dfs share disable && dfs user rm anna && dfs user rm ben'
	on desk 'rm -r /mnt/dfs/home .ssh/known_hosts'
}
