# scripts/lint.sh runs this configuration. The import rules are in tests/tools/tidy.
version: "2"
linters:
  default: none
  enable: [errcheck, govet, ineffassign, staticcheck, unused, misspell, unconvert, modernize]
  exclusions:
    generated: strict
    rules:
      # A request is carried as raft made it, with the field that older versions of raft look at.
      - path: blockstore/raftstore/.*frame
        text: "SA1019: .*AppendEntriesRequest..Leader is deprecated"
      # Encrypted stores and backups use X25519 keys. Another key type would need a new format version.
      - linters: [staticcheck]
        text: "SA1019: filippo.io/age.* is deprecated: .*not post-quantum"
      # tests/release recognises a method that is not offered by the first words of its comment.
      - text: ST1020
        source: "^// For dfs's own packages"
      # The same call twice in one condition: a test asks twice because the first changes something.
      - path: _test\.go
        text: SA4000
  settings:
    modernize:
      # go fix lacks these, so it could not mend what they find.
      disable: [importcomment, reflecttypeassert, slicesclip]
    staticcheck:
      # ST1000: tests/tools/tidy asks for package comments. ST1003: errno names and Linux's words keep their spelling.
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
formatters:
  enable: [gofmt]
issues:
  max-issues-per-linter: 0
  max-same-issues: 0
run:
  timeout: 15m
