// Package space tests clusters of real processes whose disks are full or nearly full.
package space
