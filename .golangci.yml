version: "2"
linters:
  default: none
  enable: [depguard, errcheck, govet, ineffassign, staticcheck, unused, misspell, unconvert]
  exclusions:
    generated: strict
    rules:
      # A test that tears down what it has checked already, or damages a file on purpose, has nothing to do with an error there.
      - path: _test\.go
        linters: [errcheck]
      # A request is carried as raft made it, with the field that older versions of raft look at.
      - path: blockstore/raftstore/append_frame
        text: "SA1019: .*AppendEntriesRequest..Leader is deprecated"
      # The same call twice in one condition: a test asks twice because the first changes something.
      - path: _test\.go
        text: SA4000
  settings:
    staticcheck:
      # ST1000: internal/tools/tidy asks for package comments. ST1003: errno names and Linux's words keep their spelling.
      # ST1005: error texts are sentences that say what to do next. QF: matters of taste.
      checks: ["all", "-ST1000", "-ST1003", "-ST1005", "-QF1001", "-QF1003", "-QF1008"]
    errcheck:
      # Closing what was only read, or is given up: its data's errors were told by Write or Sync.
      # A deadline that cannot be set belongs to a connection that is closed: the next read says so.
      exclude-functions:
        - (*os.File).Close
        - (net.Conn).Close
        - (net.Conn).SetDeadline
        - (net.Listener).Close
        - (io.Closer).Close
        - golang.org/x/sys/unix.Close
        - fmt.Fprintf(*hash/maphash.Hash)
        # What a table could not write is told by its Flush.
        - fmt.Fprintf(*text/tabwriter.Writer)
        - fmt.Fprintln(*text/tabwriter.Writer)
    depguard:
      # Imports point down: wal, blockstore, lockserver, fs, then fuse and the services, then assembly and the command.
      # internal/tools/tidy holds the same directions for when this linter is not run.
      rules:
        errors: # everybody's, so it knows nobody
          files: ["**/internal/errors/**"]
          deny:
            - {pkg: "dfs/", desc: "errors is imported by all"}
        wal: # knows nobody
          list-mode: lax # the longer of two patterns wins
          files: ["**/wal/**", "!$test"]
          allow: ["dfs/internal/crc", "dfs/internal/errors", "dfs/internal/pagemem", "dfs/wal"]
          deny:
            - {pkg: "dfs/", desc: "wal knows nobody"}
        seglog: # does not even know records
          files: ["**/wal/seglog/**", "!$test"]
          deny:
            - {pkg: "dfs/wal$", desc: "the segmented log knows nothing of records"}
        blockstore:
          files: ["**/blockstore/**", "!$test"]
          deny:
            - {pkg: "dfs/lockserver", desc: "imports point down"}
            - {pkg: "dfs/fs", desc: "imports point down"}
            - {pkg: "dfs/fuse", desc: "imports point down"}
            - {pkg: "dfs/posixclient", desc: "imports point down"}
            - {pkg: "dfs/internal/assembly", desc: "imports point down"}
            - {pkg: "dfs/cmd", desc: "imports point down"}
        device: # the local files: no node, no network
          files: ["**/blockstore/device/**"]
          deny:
            - {pkg: "dfs/blockstore/raftstore", desc: "the device knows no Raft"}
            - {pkg: "dfs/blockstore/blockrpc", desc: "the device knows no network"}
        raftstore: # what it asks of peers is an interface of its own
          files: ["**/blockstore/raftstore/**", "!$test"]
          deny:
            - {pkg: "dfs/blockstore/device", desc: "raftstore drives a blockstore.Device"}
            - {pkg: "dfs/blockstore/blockrpc", desc: "raftstore has PeerFetcher"}
        lockserver:
          files: ["**/lockserver/**", "!$test"]
          deny:
            - {pkg: "dfs/fs", desc: "imports point down"}
            - {pkg: "dfs/fuse", desc: "imports point down"}
            - {pkg: "dfs/posixclient", desc: "imports point down"}
            - {pkg: "dfs/internal/assembly", desc: "imports point down"}
            - {pkg: "dfs/wal", desc: "lockserver imports blockstore"}
            - {pkg: "dfs/blockstore/", desc: "lockserver imports the contract of blockstore alone"}
        fs: # the file server works on interfaces
          files: ["**/fs/**", "!$test"]
          deny:
            - {pkg: "dfs/fuse", desc: "imports point down"}
            - {pkg: "dfs/posixclient", desc: "imports point down"}
            - {pkg: "dfs/internal/assembly", desc: "imports point down"}
            - {pkg: "dfs/blockstore/", desc: "fs imports the contract of blockstore alone"}
            - {pkg: "dfs/lockserver/", desc: "fs imports the contract of lockserver alone"}
            - {pkg: "dfs/wal/seglog", desc: "the segmented log is the Raft node's"}
        fuse: # an adapter
          list-mode: lax # the longer of two patterns wins
          files: ["**/fuse/**", "!$test"]
          allow: ["dfs/fs$", "dfs/fuse", "dfs/internal/boottime", "dfs/internal/errors"]
          deny:
            - {pkg: "dfs/", desc: "fuse knows the FileSystem interface alone, and the clock"}
        posixclient: # the wire API only
          list-mode: lax # the longer of two patterns wins
          files: ["**/posixclient/**", "!$test"]
          allow: ["dfs/posixclient", "dfs/internal/cluster", "dfs/internal/errors", "dfs/internal/fileconn", "dfs/internal/wire"]
          deny:
            - {pkg: "dfs/", desc: "posixclient imports the wire API only"}
        simdisk: # test support
          files: ["!$test"]
          deny:
            - {pkg: "dfs/internal/testing/simdisk", desc: "the simulated disk is for tests"}
            - {pkg: "dfs/internal/testing/smalldisk", desc: "the small disk is for tests"}
        raft: # in raftstore and the yardstick alone
          files: ["!**/blockstore/raftstore/**", "!**/bench/**"]
          deny:
            - {pkg: "github.com/hashicorp", desc: "raft belongs to raftstore"}
        bbolt:
          files: ["!**/blockstore/**", "!**/internal/boltfile/*_test.go"]
          deny:
            - {pkg: "go.etcd.io/bbolt", desc: "bbolt belongs to the device's map and to raftstore"}
        gofuse:
          files: ["!**/fuse/**", "!**/bench/**", "!**/tests/**"]
          deny:
            - {pkg: "github.com/hanwen/go-fuse", desc: "go-fuse belongs to fuse; its test suite to tests"}
        grpc: # blockrpc, lockrpc, filerpc; the client; what they share under internal; the command
          files: ["!**/*rpc/**", "!**/internal/**", "!**/cmd/**", "!**/posixclient/**", "!**/admin/**", "!$test"]
          deny:
            - {pkg: "google.golang.org/grpc", desc: "gRPC belongs to the *rpc packages, internal/cluster and the test cluster"}
            - {pkg: "google.golang.org/protobuf", desc: "protobuf belongs to internal/wire"}
            - {pkg: "dfs/internal/wire", desc: "the wire types belong to the *rpc packages, the client and the command"}
        cobra:
          files: ["!**/cmd/**"]
          deny:
            - {pkg: "github.com/spf13/cobra", desc: "flags belong to cmd"}
formatters:
  enable: [gofmt]
issues:
  max-issues-per-linter: 0
  max-same-issues: 0
run:
  timeout: 15m
