package davd

import (
	"archive/zip"
	"encoding/binary"
	"os"
	"time"

	"dfs/share"
)

// httpDates have a year of four digits. They begin a second late, because net/http takes the zero Time for no date.
var httpDates = share.DateRange{First: time.Time{}.Add(time.Second), Last: time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC)}

// httpModTime returns a file's time for HTTP's headers and WebDAV's properties.
func httpModTime(stat os.FileInfo) time.Time { return httpDates.Nearest(stat.ModTime()) }

// zipHeader has the time twice: as an MS-DOS date, which Windows reads, and as Info-ZIP's Unix time. Their ranges
// differ, and archive/zip would derive both from one value.
func zipHeader(name string, mtime time.Time) *zip.FileHeader {
	const unixTimeID, unixTimeBytes, hasMtime = 0x5455, 5, 1
	extra := binary.LittleEndian.AppendUint16(nil, unixTimeID)
	extra = binary.LittleEndian.AppendUint16(extra, unixTimeBytes)
	extra = append(extra, hasMtime)
	extra = binary.LittleEndian.AppendUint32(extra, uint32(share.Unix32.Nearest(mtime).Unix()))
	date, clock := dosDate(mtime)
	//nolint:staticcheck // the field Modified cannot hold two dates
	return &zip.FileHeader{Name: name, Method: zip.Deflate, Extra: extra, ModifiedDate: date, ModifiedTime: clock}
}

// dosDate encodes the local time.
func dosDate(t time.Time) (date, clock uint16) {
	const firstYear, lastYear = 1980, 2107
	dates := share.DateRange{First: time.Date(firstYear, 1, 1, 0, 0, 0, 0, time.Local),
		Last: time.Date(lastYear, 12, 31, 23, 59, 59, 0, time.Local)}
	t = dates.Nearest(t).Local()
	return uint16((t.Year()-firstYear)<<9 | int(t.Month())<<5 | t.Day()), uint16(t.Hour()<<11 | t.Minute()<<5 | t.Second()/2)
}
