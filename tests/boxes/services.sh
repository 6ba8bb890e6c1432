# shellcheck shell=bash
# The steps of story.sh for services in containers. Each leaves a cluster of new boxes, without Docker.

services=docs/guides/services.md
declare -A mounted_by=([box1]=unit [box2]=fstab [box3]=fstab)

step_services() {
	start_docker_boxes
	prepare_boxes box1 box2
	follow_doctor box3
	start_container box1 'Start the container'
	survive_mount_faults box1
	on box1 'docker rm --force db'
	start_container box2 Compose
	survive_mount_faults box2
	on box2 'docker-compose down'
	start_swarm
	limit_volume
	lose_swarm_link
	stop_docker
}

step_failover() {
	local round
	start_docker_boxes
	prepare_boxes box1 box2 box3
	start_swarm
	on box1 'docker service update --quiet --args postgres db' # without flock, only the option protects the database
	await_commits box1 box2 box3
	for ((round = 0; round < ${ROUNDS:-5}; round++)); do
		lose_box "box$((round % 3 + 1))" link $((round % 2))
	done
	lose_box box3 pause 0
	stop_docker
}

step_outages() {
	start_docker_boxes
	prepare_boxes box1 box2 box3
	start_swarm
	keep_mounts 'two elections' elect_twice
	keep_mounts 'a rolling upgrade' upgrade_nodes
	restart_mounts
	keep_mounts 'a switch that is off for 75 s' stop_switch
	flap_link box1
	flap_link box2
	stop_docker
}

start_docker_boxes() {
	local name
	power_off desk
	pull_plug "${!nspawn[@]}"
	voters="box1 box2 box3"
	install_boxes
	for name in box1:/srv/disk{1,2,3} box{2,3}:/srv/disk1; do disk_in_fstab "${name%:*}" "${name#*:}"; done
	enter box1 'apt install ./dfs_*.deb && dfs init --data /srv/dfs --disk /srv/disk1 --disk /srv/disk2 --disk /srv/disk3'
	enter box1 'dfs pool enable --parity 1 --across disks && mkdir /mnt/dfs'
	for name in box2 box3; do
		enter box1 'dfs token create --role node'
		enter $name 'apt install ./dfs_*.deb && dfs join --data /srv/dfs --disk /srv/disk1'
	done
	enter box1 'dfs pool set --across boxes'
	mount_and_back_up
	on box1 'dfs pool status --wait-idle --wait 2m'
	say "Docker, and an image with PostgreSQL"
	for name in $voters; do install_docker "$name"; done
	make_postgres_image
}

prepare_boxes() {
	say "the guide's lines for each box"
	local name
	for name; do
		case ${mounted_by[$name]} in
		fstab) follow $services 'With fstab' "$name" ;;
		unit) follow $services 'With a unit' "$name" ;;
		esac
		follow $services 'Tie Docker to the mount' "$name"
	done
}

stop_docker() {
	local name
	for name in $voters; do
		on "$name" 'systemctl stop client && systemctl --quiet disable --now docker.socket docker containerd'
		on "$name" 'ip link delete docker_gwbridge' # the network namespace outlives the machine
		remove_mount "${mounted_by[$name]}" "$name" /mnt/dfs
	done
	on desk 'rm -rf /mnt/dfs/{db,dfs-rescued}'
	unset 'stands_for[postgres:15]'
}

# mount_pid NAME prints the mount's process, if there is one.
mount_pid() { pgrep --ns "$(init_of "$1")" --nslist pid --full -- 'dfs .*(--foreground|none) .*/mnt/dfs' || true; }

mount_pids() {
	local name
	for name in $voters; do mount_pid "$name"; done
}

# await_new_mount NAME PID gives a process other than PID 60 s to store a file durably.
await_new_mount() {
	local deadline=$((SECONDS + 60)) pid
	while [ $SECONDS -lt $deadline ]; do
		pid=$(mount_pid "$1")
		if [[ -n $pid && $pid != "$2" ]] && on "$1" "date >/mnt/dfs/$1 && sync /mnt/dfs/{$1,large}" 2>/dev/null; then return; fi
		sleep 0.2
	done
}

now_millis() { date +%s%3N; }

# start_container NAME SECTION follows a section of the guide, and starts that machine's client.
start_container() {
	say "PostgreSQL by the section $2"
	awk '/^```/ { if (found) exit } found; /^```yaml/ { found = 1 }' $services >"$out/run/compose.yaml"
	fill_in "$(<"$out/run/compose.yaml")" | on "$1" 'cat >compose.yaml'
	follow $services "$2" "$1"
	eventually create_table "$1"
	start_client "$1"
	await_commits "$1"
}

survive_mount_faults() {
	local title="a container on a mount by ${mounted_by[$1]}" start
	say "$title: the mount's process is killed"
	start=$(now_millis)
	kill -KILL "$(mount_pid "$1")"
	await_commits "$1"
	figure "$title, ms from kill -9 to ten more commits" $(($(now_millis) - start)) 60000

	say "$title: an upgrade, and a restart of the mount"
	on "$1" 'dpkg --install dfs_*.deb && dfs status --wait-healthy >/dev/null'
	[ "$(count_old_processes "$1")" -gt 0 ]
	restart_mount "$1"
	await_commits "$1"
	figure "$title, processes of the old dfs after the restart" "$(count_old_processes "$1")" 0

	say "$title: the box boots long before its mount"
	pull_plug "$1"
	cut_off "$1"
	power_on "$1"
	eventually on "$1" "journalctl --boot _PID=1 | grep -E 'Failed to (mount mnt-dfs|start dfs-mount@)'"
	start_client "$1"
	reconnect "$1"
	await_commits "$1"
	figure "$title, rows lost" "$(count_lost_rows)" 0
	doctor_warns "$1" 0
}

restart_mount() { on "$1" "systemctl restart $(unit_of "${mounted_by[$1]}" /mnt/dfs)"; }

# count_old_processes NAME counts the processes whose program an upgrade has replaced.
count_old_processes() { on "$1" 'find /proc/[0-9]*/exe -lname "/usr/bin/dfs* (deleted)" 2>/dev/null || true' | wc -l; }

# doctor_warns NAME COUNT checks that dfs doctor finds Docker, and has so many warnings about it.
doctor_warns() {
	enter "$1" '{ dfs doctor || true; } | grep -A 1 "Docker uses /mnt/dfs"'
	[ "$(grep -cE '^(warning|problem|skipped) +containers' "$out/run/output")" = "$2" ]
}

# follow_doctor NAME repairs a plain mount of each kind with what dfs doctor prints. The machine keeps the one of fstab.
follow_doctor() {
	local run="docker run --detach --name idle --restart always --network host --stop-signal KILL --mount type=bind"
	local idle="${stands_for[postgres:15]} sleep infinity" way
	for way in unit fstab; do
		say "dfs doctor and a plain mount by $way"
		add_mount $way "$1" /mnt/dfs
		on "$1" "mkdir -p /mnt/dfs/db && $run,src=/mnt/dfs/db,dst=/data $idle"
		doctor_warns "$1" 2
		apply_advice "$1" $way
		eventually doctor_warns "$1" 0
		on "$1" "docker rm --force idle && $run,src=/mnt,dst=/volumes,bind-propagation=rslave $idle"
		doctor_warns "$1" 1
		printed rslave
		on "$1" 'docker rm --force idle'
		[ $way = unit ] || continue
		on "$1" 'systemctl --quiet disable docker && rm -r /etc/systemd/system/{docker,dfs-mount@mnt-dfs}.service.d'
		on "$1" 'systemctl daemon-reload && systemctl --quiet enable docker'
		remove_mount $way "$1" /mnt/dfs
	done
}

# apply_advice NAME WAY makes the edit that dfs doctor has described, and types its commands.
apply_advice() {
	local advice drop_in=/etc/systemd/system/dfs-mount@mnt-dfs.service.d/override.conf
	advice=$(<"$out/run/output")
	case $2 in
	fstab) on "$1" "sed -i '\| /mnt/dfs |s/_netdev,nofail/$(grep -oE '_netdev,[a-z,-]+' <<<"$advice")/' /etc/fstab" ;;
	unit)
		grep -oE '\[Service\]|Environment="[^"]*"' <<<"$advice" |
			on "$1" "install -Dm644 /dev/stdin $drop_in && systemctl daemon-reload" # as systemctl edit does
		;;
	esac
	enter "$1" "$(sed -n 's/.*then run: //p' <<<"$advice")"
	enter "$1" "$(grep -o 'printf .*' <<<"$advice")"
}

start_swarm() {
	say "PostgreSQL in a swarm"
	local name text
	for text in 'box1# mkdir' 'swarm init' 'join-token'; do type_line $services "$text" box1; done
	stands_for[TOKEN]=$(<"$out/run/output")
	for text in 'box2# docker swarm join' 'box3# docker swarm join' 'service create'; do type_line $services "$text" box1; done
	eventually create_table box1 box2 box3
	for name in $voters; do on "$name" 'systemctl --quiet is-active client' || start_client "$name"; done
	await_commits box1 box2 box3
}

# volume_has BYTES asks for the size of the database's volume, as df does in its container.
volume_has() {
	[ $(($(on "$database" 'stat -f -c "%b * %S" /proc/"$(pgrep --oldest --exact postgres)"/root/data'))) = "$1" ]
}

limit_volume() {
	stands_for[20G]=1G # less than the cluster has
	follow $services 'Limit a volume'
	unset 'stands_for[20G]'
	eventually volume_has $((1 << 30))
}

swarm_is_whole() {
	local name
	for name in $voters; do
		[ "$(on "$name" 'docker node ls' | grep -cE 'Ready .*(Leader|Reachable)')" = 3 ] || return
	done
}

others_than() { echo "${voters/$1/}"; }

# restart_database_on NAME kills the database. So its next instance knows only what the files have.
restart_database_on() {
	local name
	eventually swarm_is_whole
	for name in $(others_than "$1"); do on "$1" "docker node update --availability pause $name >/dev/null"; done
	on "$database" 'docker ps --quiet | xargs --no-run-if-empty docker kill'
	await_commits "$1"
	for name in $(others_than "$1"); do on "$1" "docker node update --availability active $name >/dev/null"; done
	on "$1" 'dfs status --wait-healthy >/dev/null'
}

leads() { on "$1" 'dfs node ls' | grep -E "^$1 .* leader"; }

make_leader() { leads "$1" || on "$1" "dfs node stepdown --to $1"; }

# lose_box NAME link|pause LEADS takes the database's box away until another has the database. With LEADS 1, that box is
# also the leader of dfs.
lose_box() {
	local title="$1 with the database is lost ($2)" others pid commits start
	read -ra others <<<"$(others_than "$1")"
	[ "$3" = 0 ] || title="the leader $title"
	say "$title"
	[ "$database" = "$1" ] || restart_database_on "$1"
	if [ "$3" = 0 ]; then make_leader "${others[0]}"; else make_leader "$1"; fi
	await_commits "$1"
	pid=$(mount_pid "$1")
	start=$(now_millis)
	if [ "$2" = link ]; then cut_off "$1"; else set_frozen "$1" 1; fi
	await_commits "${others[@]}"
	figure "$title, ms to ten commits on another box" $(($(now_millis) - start)) 90000

	commits=$(count_commits "$1")
	start=$(now_millis)
	if [ "$2" = link ]; then reconnect "$1"; else set_frozen "$1" 0; fi
	await_new_mount "$1" "$pid"
	figure "$title, ms from its return to a new mount, at load $(cut -d ' ' -f 1 /proc/loadavg)" $(($(now_millis) - start)) 15000
	eventually swarm_is_whole
	figure "$title, commits of the old instance" $(($(count_commits "$1") - commits)) 0
	restart_database_on "${others[0]}"
	figure "$title, rows lost of $(count_acknowledged)" "$(count_lost_rows)" 0
}

instance_runs_on_any() {
	local name
	for name; do
		if on "$name" 'docker ps --quiet | grep .'; then return; fi
	done
	return 1
}

lose_swarm_link() {
	say "the swarm loses a box that dfs still reaches, and the guide's lock stops the second instance"
	local first=$database others commits
	read -ra others <<<"$(others_than "$first")"
	commits=$(($(count_commits "${others[0]}") + $(count_commits "${others[1]}")))
	on "$first" 'nft --file -' <<-'RULES'
		table inet swarm {
			chain input { type filter hook input priority 0; tcp dport 2377 drop; tcp sport 2377 drop; }
		}
	RULES
	eventually instance_runs_on_any "${others[@]}"
	for _ in 1 2 3; do await_commits "$first"; done
	figure "two instances with a lock, commits of the second" \
		$(($(count_commits "${others[0]}") + $(count_commits "${others[1]}") - commits)) 0
	on "$first" 'nft delete table inet swarm'
	await_commits "${others[@]}"
	restart_database_on "$database"
	figure "two instances with a lock, rows lost" "$(count_lost_rows)" 0
}

# keep_mounts TITLE FUNCTION checks that the mounts' processes outlast a function, and still work.
keep_mounts() {
	say "$1"
	local before name
	before=$(mount_pids)
	[ "$(wc -l <<<"$before")" = 3 ]
	"$2"
	on box1 'dfs status --wait-healthy >/dev/null'
	await_commits box1 box2 box3
	for name in $voters; do eventually on "$name" "date >/mnt/dfs/$name && sync /mnt/dfs/{$name,large}"; done
	figure "$1, mounts that restarted" "$(grep -cvxF "$(mount_pids)" <<<"$before" || true)" 0
	figure "$1, rows lost" "$(count_lost_rows)" 0
}

elect_twice() {
	on box1 'dfs node stepdown'
	make_leader "$database"
	on "$database" 'systemctl kill --signal KILL dfs'
}

upgrade_nodes() {
	local name
	for name in $voters; do on "$name" 'dpkg --install dfs_*.deb && dfs status --wait-healthy >/dev/null'; done
}

restart_mounts() {
	say "the rest of the upgrade, box by box"
	local name
	for name in $voters; do
		restart_mount "$name"
		eventually swarm_is_whole
		await_commits box1 box2 box3
		figure "an upgrade of $name, processes of the old dfs" "$(count_old_processes "$name")" 0
	done
}

stop_switch() {
	cut_off box1 box2 box3 desk
	sleep 75
	reconnect box1 box2 box3 desk
}

# flap_link NAME cuts the database's box off again and again, for less and for more than the lease (10 s) and the swarm's
# patience. After the lease, the desktop changes a directory that the box has read, which ends the box's session.
flap_link() {
	local title="the link of $1 flaps" end flaps=0 seconds_down=(11 3 11 12 60 11 6 12) seconds_up=(8 2 14 4 11) down ends
	say "$title for five minutes"
	restart_database_on "$1"
	end=$((SECONDS + 300))
	while [ $SECONDS -lt $end ]; do
		down=${seconds_down[flaps % ${#seconds_down[@]}]}
		on "$1" 'timeout --signal KILL 2 ls /mnt/dfs' >/dev/null 2>&1 || true # the mount may be restarting
		cut_off "$1"
		sleep "$down"
		[ "$down" -lt 10 ] || on desk 'mkdir /mnt/dfs/flap && rmdir /mnt/dfs/flap'
		reconnect "$1"
		sleep "${seconds_up[flaps % ${#seconds_up[@]}]}"
		flaps=$((flaps + 1))
	done
	eventually on "$1" "date >/mnt/dfs/$1 && sync /mnt/dfs/{$1,large} && systemctl is-active docker"
	ends=$(count_in_logs "$1" 'so the option end-on-fence ends')
	figure "$title $flaps times and ends $ends mounts, start limits hit" "$(count_in_logs "$1" start-limit-hit)" 0
	[ "$ends" -ge 4 ] # more than Docker's own start limit
	await_commits box1 box2 box3
	restart_database_on "$1"
	figure "$title, rows lost of $(count_acknowledged)" "$(count_lost_rows)" 0
}

# count_in_logs NAME TEXT also reads the file to which a mount of fstab logs.
count_in_logs() { on "$1" 'journalctl --boot && cat /var/log/dfs/* 2>/dev/null' | grep -c "$2" || true; }
