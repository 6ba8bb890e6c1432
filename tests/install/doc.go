// Package install tests `make install` and `make deb`. Everything is installed into temporary directories. What needs a
// running systemd is tested by `make test-vm`.
package install
