//go:build !linux

package posixclient

func (i fileInfo) Sys() any {
	stat, _ := StatOf(i)
	return &stat
}
