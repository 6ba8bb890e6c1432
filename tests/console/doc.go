// Package console tests the web console in headless Chromium, which it drives through chromedriver. Both must be on
// PATH. If DFS_SCREENSHOTS names a directory, the tests save pictures of the page there.
package console
