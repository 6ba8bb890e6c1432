package watch

import (
	"time"

	"dfs/internal/node/catalog"
	"dfs/internal/observe/notify"
)

// proposeTimeout bounds one change of the catalog.
const proposeTimeout = 10 * time.Second

const targetRemedy = "remove the target with dfs notify rm, and add it again"

// A target and its ledger have the same id.
var (
	targetKind = catalog.Kind[notify.Settings]{
		Prefix: "notify/target/", Magic: "dfs-notify-target", Format: 1, Remedy: targetRemedy}
	ledgerKind = catalog.Kind[ledger]{
		Prefix: "notify/ledger/", Magic: "dfs-notify-ledger", Format: 1, Remedy: targetRemedy}
	usageKind = catalog.Kind[usageHistory]{
		Prefix: "usage/history", Magic: "dfs-usage-history", Format: 1,
		Remedy: "to start the samples afresh, add any target with dfs notify add, or repeat that command"}
)
