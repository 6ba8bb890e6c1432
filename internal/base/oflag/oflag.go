// Package oflag has the flags of open(2) that package os lacks, on every platform. A flag has the platform's own value
// if there is one, and otherwise a bit that the platform's other flags leave free.
package oflag

import (
	"os"
	"syscall"
)

// AccessMode selects O_RDONLY, O_WRONLY or O_RDWR.
const AccessMode = syscall.O_WRONLY | syscall.O_RDWR

// The build fails on a platform where two flags share a bit. On Linux, O_SYNC includes DataSync.
var _ = [1]struct{}{}[AccessMode+os.O_APPEND+os.O_CREATE+os.O_EXCL+os.O_TRUNC+(os.O_SYNC|DataSync)+Directory+NoFollow+Unnamed-
	(AccessMode|os.O_APPEND|os.O_CREATE|os.O_EXCL|os.O_TRUNC|os.O_SYNC|DataSync|Directory|NoFollow|Unnamed)]
