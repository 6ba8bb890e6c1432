# shellcheck shell=bash
# The step "encryption" of guest.sh. Linux 6.1 serves O_DIRECT on an encrypted file from the page cache, and a scrub
# must read the disk all the same.
crypt=/srv/crypt

# On a kernel with direct I/O for encrypted files, these tests would pass without package directio.
encryption_unit_tests() {
	local test
	for test in /payload/encryption/*.test; do
		"$test" -test.v -test.run BelowEncryption | grep -v '^=== ' | tee $crypt/unit.log
		grep -q -- '--- PASS' $crypt/unit.log
		if grep -q -- '--- SKIP' $crypt/unit.log; then false; fi
	done
}

# encryptable_disk NAME mounts a new ext4 at $crypt/NAME.
encryptable_disk() {
	truncate --size 2G "$crypt/$1.img"
	mkfs.ext4 -q -b 4096 -O encrypt "$crypt/$1.img"
	mount --mkdir -o loop "$crypt/$1.img" "$crypt/$1"
}

# rot NAME FILE MARK overwrites the block that has MARK, on the device. The page cache keeps the good block.
rot() {
	local offset block
	offset=$(grep --text --byte-offset --only-matching --max-count 1 "$3" "$2" | sed -n '1s/:.*//p')
	block=$(filefrag -e -s -b4096 "$2" | tr -s '.: ' ' ' |
		awk -v n=$((offset / 4096)) '$1 ~ /^[0-9]+$/ && $2 <= n && n <= $3 { print $4 + n - $2 }')
	dd if=/dev/urandom of="$crypt/$1.img" bs=4096 seek="$block" count=1 conv=notrunc status=none
	# Even a direct read still has the mark. So this kernel has the trap, and the cache is warm.
	dd if="$2" iflag=direct bs=4096 skip=$((offset / 4096)) count=1 status=none | grep -c "$3" >/dev/null
}

# scrub_repairs N expects so many bad blocks in the service's store, and bad slots on its pool disk.
scrub_repairs() {
	dfs scrub --node guest 2>&1 | tee $crypt/scrub.log
	grep -q "^node guest.* $1 bad blocks, $1 repaired" $crypt/scrub.log
	grep -q "^disk guest.* $1 bad slots, $1 repaired" $crypt/scrub.log
}

votes() { [ "$(dfs status --json | grep -oE '"voter": *true' | wc -l)" = "$1" ]; }

# The first member is the packaged service, in its sandbox. The others run in transient units.
encrypted_cluster() {
	local n
	encryptable_disk store
	encryptable_disk pool
	dfs init --encrypt --listen 127.0.0.1:7470 --data $crypt/store/data --disk $crypt/pool >/dev/null
	for n in 2 3; do
		encryptable_disk box$n
		mkdir $crypt/box$n/pool
		dfs join "$(dfs token create --role node)" --no-start --id box$n --listen 127.0.0.1:77${n}0 \
			--data $crypt/box$n/data --disk $crypt/box$n/pool --config $crypt/config$n >/dev/null
		systemd-run --quiet --collect --unit crypt$n dfs server --config $crypt/config$n
		eventually votes $n
	done
	eventually dfs pool enable
}

encrypted_disks() {
	say "reads below the page cache of encrypted files, on Linux $(uname -r)"
	local store=$crypt/store/data/encrypted pool=$crypt/pool/encrypted
	mkdir -p $crypt
	modprobe loop
	encryption_unit_tests

	say "a scrub repairs rot in an encrypted store and pool disk"
	encrypted_cluster
	seq -f 'in-the-store-%g' 200000 >$crypt/stored
	seq -f 'in-the-pool-%g' 200000 >$crypt/pooled
	dfs mkdir /kept
	dfs pool keep /kept
	dfs write /kept/stored <$crypt/stored
	dfs write /pooled <$crypt/pooled
	dfs pool status --wait-idle 2>&1 | cat # no progress display in a pipe
	scrub_repairs 0
	rot store "$(find $store -name large.0000.data)" in-the-store-100000
	rot pool "$(grep -rl --include '*.copy' in-the-pool-100000 $pool)" in-the-pool-100000
	scrub_repairs 1
	scrub_repairs 0

	systemctl stop crypt{2,3}
	systemctl disable --now dfs.service
	umount $crypt/{store,pool,box2,box3}
	rm -rf $crypt /etc/dfs /etc/systemd/system/dfs.service.d
	systemctl daemon-reload
}
