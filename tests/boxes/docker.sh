# shellcheck shell=bash
# Docker and PostgreSQL on three boxes, for the steps of services.sh.

psql='/usr/lib/postgresql/15/bin/psql --host 127.0.0.1 --username postgres --no-align --tuples-only --quiet'

# install_docker NAME gives Docker a disk, because overlayfs does not stack on the machine's root. Its containers can use
# only the machine's network.
install_docker() {
	disk_in_fstab "$1" /var/lib/docker
	on "$1" 'mkdir -p /etc/docker && cat >/etc/docker/daemon.json' <<<'{"bridge": "none", "iptables": false, "ip-forward": false}'
	on "$1" 'systemctl --quiet enable --now containerd docker'
}

# make_postgres_image stands in for the image of the guide, because the machines reach no registry. The guide's lines get
# its id, for which Docker asks no registry.
make_postgres_image() {
	local name
	on box1 'install -m 755 /dev/stdin /usr/bin/docker-entrypoint.sh' <<-'SCRIPT'
		#!/bin/sh -e
		[ "$1" = postgres ] || exec "$@"
		as_postgres='setpriv --reuid postgres --regid postgres --clear-groups'
		if [ ! -e "$PGDATA" ]; then
			install -d -o postgres "$PGDATA"
			$as_postgres initdb --auth trust
		fi
		exec $as_postgres "$@"
	SCRIPT
	on box1 'bash -e' <<-'SCRIPT'
		programs=$(echo /bin/sh /usr/bin/{flock,install,setpriv,sleep} /usr/lib/postgresql/15/bin/{initdb,postgres})
		libraries=$(ldd $programs | grep -oE '/\S+ \(' | cut -d ' ' -f 1 | sort -u)
		tar --create --dereference $programs $libraries /usr/bin/docker-entrypoint.sh /etc/{passwd,group} /var/run/postgresql \
			/usr/lib/postgresql/15/lib/{plpgsql,dict_snowball}.so /usr/share/{postgresql,zoneinfo/UTC} 2>/dev/null |
			docker import - files
		docker build --quiet --network host - >image-id <<-'DOCKERFILE'
			FROM files
			ENV PATH=/usr/bin:/usr/lib/postgresql/15/bin
			STOPSIGNAL SIGINT
			ENTRYPOINT ["docker-entrypoint.sh"]
			CMD ["postgres"]
		DOCKERFILE
	SCRIPT
	stands_for[postgres:15]=$(on box1 'cat image-id')
	for name in box2 box3; do on box1 'docker save "$(<image-id)"' | on $name 'docker load --quiet'; done
}

# sql NAME STATEMENT asks the database on that machine.
sql() { on "$1" "timeout 10 $psql --command ${2@Q}"; }

# create_table NAME… succeeds if one of these machines has the database.
create_table() {
	local name
	for name; do
		if sql "$name" 'create table if not exists rows (name text primary key)'; then return; fi
	done
	return 1
}

# start_client NAME inserts rows into the machine's own database, whenever it has one. ~/acknowledged lists the commits.
start_client() {
	on "$1" 'cat >client && touch acknowledged && systemd-run --quiet --unit client --same-dir bash client' <<-SCRIPT
		while sleep 0.2; do
			row=$1-\$EPOCHREALTIME
			if $psql --command "insert into rows values ('\$row')" 2>/dev/null; then echo "\$row" >>acknowledged; fi
		done
	SCRIPT
}

count_commits() { wc -l <"$out/run/$1/root/acknowledged"; }

count_acknowledged() { cat "$out"/run/box[123]/root/acknowledged | wc -l; }

# await_commits NAME… waits until the client of one of these machines has made ten more commits, and sets $database to it.
await_commits() {
	local name deadline=$((SECONDS + 180))
	local -A before
	for name; do before[$name]=$(count_commits "$name"); done
	while [ $SECONDS -lt $deadline ]; do
		for database; do
			if [ "$(count_commits "$database")" -ge $((before[$database] + 10)) ]; then return; fi
		done
		sleep 0.2
	done
	echo "no database commits on: $*"
	return 1
}

# count_lost_rows prints how many acknowledged rows the database lacks.
count_lost_rows() {
	cat "$out"/run/box[123]/root/acknowledged >"$out/run/acknowledged"
	sql "$database" 'select * from rows' >"$out/run/rows" || true
	grep -cvxF -f "$out/run/rows" "$out/run/acknowledged" || true
}
