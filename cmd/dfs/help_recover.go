package main

import "dfs/internal/base/manual"

// recoverHelp returns dfs help recover, a short form of the guide.
func recoverHelp() string {
	guide := manual.Place{Guide: "recovery.md"}.String()
	return recoverSteps + "\nAll steps, and rarer cases such as a damaged log or an old store:\n    " + guide + "\n"
}

const recoverSteps = `Start with dfs status: its verdict names the next step. Run these as root on a
box. PATH starts at the root of dfs, and TARGET is where your backups are. To
read an encrypted backup, add --identity KEYFILE.
If a disk may have the last copy of your files, do not write to it.

Files were deleted or overwritten
    dfs snapshot undelete PATH                     # brings back deleted files
    dfs snapshot ls
    dfs snapshot restore NAME PATH                 # also replaces changed files
    dfs backup extract TARGET PATH DEST            # if no snapshot has them

A pool disk has died
    dfs disk ls                                    # shows the dead DISK
    dfs disk forget DISK
  Mount a new disk at DIR. The pool then rebuilds the data by itself.
    dfs disk add DIR

More pool disks have died than the pool survives
  Add new disks as above. For each disk that will never work again:
    dfs disk forget --accept-loss DISK
    dfs pool status --lost                         # names the damaged files
    dfs restore --lost TARGET

A box is locked after a boot
  Its data is intact. Type the passphrase or the recovery key.
    dfs unlock

A file or a directory gives "Input/output error"
    dfs scrub                                      # repairs from other copies
    dfs fsck                                       # says what is still damaged
    dfs fsck --repair                              # repairs the metadata

A box has a new address
    dfs status                                     # on that box: prints the fix

The only box has lost its SSD
  Stop the node. Mount a new SSD and all pool disks, and put them into fstab.
  Do not run dfs init. A working standby has all synced changes.
    dfs node adopt --data DIR --disk DIR1 --disk DIR2
    dfs umount --force --wait 5s /mnt/dfs          # if it is still mounted
    dfs setup                                      # for the mount and backups

The only box has a reinstalled system
  Mount the store and the pool disks, and put them into fstab. Do not run
  dfs init. If the store was on the system disk, go on as for a lost SSD.
    dfs node adopt --data DIR
    dfs setup                                      # for the mount and backups

One box of three has lost its SSD or its system
  Stop its node. Mount an empty SSD, and the pool disks, at their old paths.
    dfs join --replace                             # if /etc/dfs has survived
  If it was reinstalled, give it its old host name or address, and:
    dfs token create --role node                   # on another box
    dfs join --replace --data DIR -

One box of three is lost
  The other two keep working.
    dfs token create --role node                   # on one of them
    dfs setup -                                    # on the new box
    dfs node remove NAME                           # the lost one

One box of two is lost, or two of three
  This can lose the newest writes, so start the other boxes instead if you can.
  If not, make sure that they cannot come back. On the box that is left, stop
  the node, copy its data directory, and unlock it if it is encrypted.
    systemctl stop dfs
    dfs node recover                               # asks before it acts
    systemctl start dfs
    dfs fsck
    dfs pool status --lost
    dfs cert rotate-ca                             # lost boxes had the CA key

The boxes are dead, but some disks are left
  Copy a failing disk to an image, and mount the image read-only. With no
  store, leave out --store.
    dfs salvage --store DIR --disk DIR1 --disk DIR2 DEST

Everything is lost, except a backup
  On a new box. A restore needs a cluster without snapshots, so setup is last.
    dfs backup ls TARGET                           # RESTORES: the space needed
    dfs init --data DIR --disk DIR1 --disk DIR2
    dfs pool enable --parity 1 --across disks      # if you gave pool disks
    dfs restore TARGET
    dfs fsck
    dfs setup

If TARGET is an SFTP server, first add the new system's root SSH key there.
After node adopt or node recover, unmount each old mount, and mount it again:
    dfs umount --force --wait 5s DIR
Restart any shares too:
    systemctl try-restart 'dfs-share@*'
`
