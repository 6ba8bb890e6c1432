# shellcheck shell=bash
# The step of story.sh for Samba and NFS on top of a mount. They run on box4, which is only a client.

servers_reply() {
	on box4 "smbclient //127.0.0.1/shared -U root%$password -c 'get note -' | grep hello" &&
		on box4 'nfs-cat nfs://127.0.0.1/mnt/dfs/shared/note | grep hello'
}

step_recipes() {
	say "the recipes for Samba and NFS"
	install_system box4
	find_line docs/guides/recipes.md 'none  /mnt/dfs' >"$out/run/fstab-line"
	power_on box4
	on box4 "apt install ./dfs_*.deb && dfs login $(on box1 'dfs token create --role mount')"
	on box4 'cat >>/etc/fstab && systemctl daemon-reload && systemctl start /mnt/dfs' <"$out/run/fstab-line"
	on box4 'mkdir -m 777 /mnt/dfs/shared && echo hello >/mnt/dfs/shared/note && systemctl enable --now rpcbind'
	follow docs/guides/recipes.md Samba box4
	follow docs/guides/recipes.md NFS box4
	eventually servers_reply

	say "after a power cut, their machine boots long before the nodes"
	on box4 'sync /mnt/dfs'
	pull_plug box4 box1 box2 box3
	power_on box4
	eventually on box4 'journalctl --boot --unit smbd | grep "Dependency failed"'
	power_on box1 box2 box3
	eventually servers_reply
	power_off box4
}
