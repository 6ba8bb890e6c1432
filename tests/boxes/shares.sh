# shellcheck shell=bash
# The step of story.sh for the lines of dfs serve in other-servers.md. The shares run on box1, which is also called box.

step_shares() {
	on desk "rm -rf .ssh && ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519"
	on box1 'mkdir -p .ssh && mv .ssh own-keys && mkdir .ssh'
	on desk 'cat .ssh/id_ed25519.pub' | on box1 'tee .ssh/id_ed25519.pub >.ssh/authorized_keys'
	run_share_service
	run_shares_by_hand
	run_share_behind_nginx
	on box1 'rm -r .ssh && mv own-keys .ssh'
	on desk 'rm -r /mnt/dfs/vm'
}

run_share_service() {
	say "a share as a service takes uploads"
	follow docs/guides/other-servers.md 'Run a share as a service' box1
	type_line docs/guides/other-servers.md 'sftp -P' desk 'put large by-sftp'
	on desk 'cmp large /mnt/dfs/photos/by-sftp && stat -c %u:%g /mnt/dfs/photos/by-sftp | grep -x 1000:1000'
	on desk 'mkdir photos'
	# ssh stays in the background, and must not keep the pipe of the output open.
	enter desk "$(find_line docs/guides/other-servers.md 'sshfs -p') &>sshfs.log"
	on desk 'cmp large photos/by-sftp && umount photos && rm .ssh/known_hosts'
	on box1 'systemctl disable --now dfs-share@photos'
}

run_shares_by_hand() {
	say "a share of each protocol"
	stands_for=([NAME]=me)
	type_line docs/guides/other-servers.md 'htpasswd -cB' box1
	stands_for=()
	on box1 'dfs mkdir /vm && openssl req -x509 -noenc -subj /CN=box -keyout key.pem -out cert.pem 2>/dev/null'
	stands_for=([--listen]='--as-root --listen')
	start_line docs/guides/other-servers.md 'dfs serve sftp' box1 sftp
	start_line docs/guides/other-servers.md 'dfs serve webdav --listen :8443' box1 webdav
	start_line docs/guides/other-servers.md 'dfs serve 9p' box1 9p
	stands_for=()
	eventually type_line docs/guides/other-servers.md 'sftp -P' desk 'get by-sftp'
	on box1 'cat cert.pem' | on desk 'cat >cert.pem'
	eventually on desk "curl --fail --cacert cert.pem --user me:$password --upload-file by-sftp https://box:8443/by-webdav"
	on desk 'cmp large /mnt/dfs/photos/by-webdav'
	eventually on box1 'test -S /run/dfs.sock'
	on box1 'systemctl stop sftp webdav 9p'
}

run_share_behind_nginx() {
	say "WebDAV behind nginx"
	local location curl="curl --fail --silent --show-error --user me:$password"
	location=$(command_lines docs/guides/other-servers.md 'Behind nginx' | sed -n '/^location/,/^}/p' | tee -a "$out/run/covered")
	on box1 'cat >/etc/nginx/sites-available/default && systemctl start nginx' <<<"server { listen 80; $location }"
	stands_for=([--listen]='--as-root --listen')
	start_line docs/guides/other-servers.md '--trusted-proxy' box1 proxied
	stands_for=()
	eventually on desk "$curl --upload-file large http://box/dav/new"
	on desk "$curl --request MOVE --header 'Destination: http://box/dav/moved' http://box/dav/new"
	on desk 'cmp large /mnt/dfs/photos/moved'
	on box1 'systemctl stop nginx proxied'
}
