// Package browser tests the file manager of a share with accounts in headless Chromium, on a TLS cluster. If
// DFS_SCREENSHOTS names a directory, the tests save each screen there: for a desktop and a phone, light and dark.
package browser
