# shellcheck shell=bash
# The steps of story.sh for servers on top of a mount. They run on box4, which is only a client.

servers_reply() {
	on box4 "smbclient //127.0.0.1/shared -U root%$password -c 'get note -' | grep hello" &&
		on box4 'nfs-cat nfs://127.0.0.1/mnt/dfs/shared/note | grep hello'
}

step_recipes() {
	say "the recipes for Samba and NFS"
	install_system box4
	find_line docs/guides/mounting.md 'none  /mnt/dfs' >"$out/run/fstab-line"
	power_on box4
	on box4 "apt install ./dfs_*.deb && dfs login $(on box1 'dfs token create --role mount')"
	on box4 'cat >>/etc/fstab && systemctl daemon-reload && systemctl start /mnt/dfs' <"$out/run/fstab-line"
	on box4 'mkdir -m 777 /mnt/dfs/shared && echo hello >/mnt/dfs/shared/note && systemctl enable --now rpcbind'
	follow docs/guides/other-servers.md Samba box4
	follow docs/guides/other-servers.md NFS box4
	eventually servers_reply

	say "after a power cut, their machine boots long before the nodes"
	on box4 'dfs sync /mnt/dfs'
	pull_plug box4 box1 box2 box3
	power_on box4
	eventually on box4 'journalctl --boot --unit smbd | grep "Dependency failed"'
	power_on box1 box2 box3
	eventually servers_reply
	power_off box4
}

# add_media_server installs a service that lists its folder once, at its start.
add_media_server() {
	cat >"$out/run/box4/etc/systemd/system/minidlna.service" <<-'UNIT'
		[Service]
		User=media
		RuntimeDirectory=minidlna
		ExecStart=sh -c 'ls /srv/photos >/run/minidlna/listed; exec sleep infinity'
		[Install]
		WantedBy=multi-user.target
	UNIT
	on box4 'useradd --system media'
}

photos_are_served() { on box4 'mountpoint /mnt/dfs && grep beach /run/minidlna/listed'; }

step_watching() {
	say "the recipe for a media server"
	on desk 'mkdir -p /mnt/dfs/home/shared/Photos && touch /mnt/dfs/home/shared/Photos/beach && dfs sync /mnt/dfs'
	install_system box4
	power_on box4
	on box4 "apt install ./dfs_*.deb && dfs login $(on box1 'dfs token create --role mount')"
	add_media_server
	echo 'none /mnt/dfs dfs _netdev,nofail,notify 0 0' >>"$out/run/box4/etc/fstab"
	on box4 'systemctl daemon-reload && systemctl start /mnt/dfs'
	follow docs/guides/other-servers.md 'Let a media server notice new files' box4
	eventually photos_are_served

	say "after a power cut, its machine boots long before the nodes"
	pull_plug box4 box1 box2 box3
	power_on box4
	eventually on box4 'journalctl --boot --unit mnt-dfs.mount | grep "Failed to mount"'
	power_on box1 box2 box3
	eventually photos_are_served
	power_off box4
	on desk 'rm -r /mnt/dfs/home'
}
