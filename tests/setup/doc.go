// Package setup tests dfs setup as an owner meets it. Each box has ext4 images for its disks, a power switch, and a
// script in place of systemctl.
//
// Setup runs at a terminal of 80 columns, with --yes, and as the script of --dry-run. Ctrl-C and a power cut interrupt it
// at each step.
package setup
