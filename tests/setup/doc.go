// Package setup tests dfs setup as an owner meets it. Each box has ext4 images for its disks, a power switch, and a
// script in place of systemctl.
package setup
