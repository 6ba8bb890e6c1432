package watch

import (
	"time"

	"dfs/node/catalog"
	"dfs/node/observe/notify"
)

// proposeTimeout bounds one change of the catalog.
const proposeTimeout = 10 * time.Second

const targetRemedy = "remove the target with dfs notify rm, and add it again"

// A target and its send log have the same id. The stored name of a send log is "ledger".
var (
	targetKind = catalog.Kind[notify.Settings]{
		Prefix: "notify/target/", Magic: "dfs-notify-target", Format: 1, Remedy: targetRemedy}
	sendLogKind = catalog.Kind[sendLog]{
		Prefix: "notify/ledger/", Magic: "dfs-notify-ledger", Format: 1, Remedy: targetRemedy}
	usageKind = catalog.Kind[usageHistory]{
		Prefix: "usage/history", Magic: "dfs-usage-history", Format: 1,
		Remedy: "to start the samples afresh, add any target with dfs notify add, or repeat that command"}
	failedCheckKind = catalog.Kind[failedCheck]{
		Prefix: "failed-check/", Magic: "dfs-failed-check", Format: 1, Remedy: "remove it with dfs status --dismiss"}
)
