// Package page is the file manager that a share with accounts gives to browsers.
package page

import "net/http"

// Serve writes the page. prefix is the path of the share's URL.
func Serve(w http.ResponseWriter, status int, prefix string) {
	http.Error(w, "Open "+prefix+"/ with a WebDAV client.", status)
}
