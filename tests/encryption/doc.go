// Package encryption tests encryption at rest as an operator meets it. Each box has ext4 images for its system, its
// store and its pool disk, and a power switch that makes the kernel forget their keys.
//
// The tests follow the README from one box to three, and search the raw images for names, contents and secrets. A power cut
// follows each repair and each way to unlock. They also cover a dead SSD, a conversion under a writer, and dfs salvage.
package encryption
