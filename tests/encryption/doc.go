// Package encryption tests encryption at rest as an operator meets it. Each box has ext4 images for its system, its
// store and its pool disk, and a power switch that makes the kernel forget their keys.
package encryption
