package window

// FullSizes returns the first data and checksum file of each class, with the size that each has when it is full.
func FullSizes() map[string]int64 {
	sizes := map[string]int64{}
	for c := range classes {
		sizes[fileName(c, 0, "data")] = fileBytesMax
		sizes[fileName(c, 0, "sum")] = fileBytesMax / blockSize * SumSize
	}
	return sizes
}
