package storage

// Remembered returns the paths of the disks of the node with the given data directory.
func Remembered(data string) (paths []string, err error) {
	m, err := loadMemory(data)
	if err != nil {
		return nil, err
	}
	for _, r := range m.records() {
		if r.ID != 0 {
			paths = append(paths, r.Path)
		}
	}
	return paths, nil
}
