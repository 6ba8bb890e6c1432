// Package unlock lets the members of an encrypted cluster open each other's stores.
//
// For each other member, the *owner* of a store has a wrap of the store's key, and that member, the *holder*, has the
// secret that opens the wrap. No box has both. A secret is an age identity, so it travels only to unlock.
//
// # A meeting
//
// Members meet every few seconds, on a connection for transport.UnlockProtocol. Both play both parts, so it is enough
// that one knows the other's address. Each side does this, if the other's key is enrolled as a node:
//
//  1. It sends a greeting: whether it is locked, and the recipient of its wrap for the other.
//  2. It replies to the other's greeting. A locked owner gets the secret of that recipient. Any other owner gets the
//     recipient of its newest secret. If that secret is missing, or lies in the wrong place for the mode, the holder
//     first stores a new one.
//  3. It takes the other's reply: it unlocks its store, or wraps its key for a new recipient of a member.
//
// A holder deletes older secrets only when a greeting names the newest. So at every moment, an owner's wrap has its
// secret, and a damaged wrap or secret is replaced like an outdated one. Two members have one meeting at a time, so an
// owner never goes back to an older recipient.
//
// # The modes
//
// A holder hands out each secret that it can read. With peers, secrets lie among the credentials. With manual, they lie
// in the store. A change of mode makes new secrets, because the old ones may survive in free blocks.
//
// # An old roster changes nothing
//
// A member may start with an old roster: its /etc/dfs may come from a backup, and its checkpoint may be older than its
// wraps. Following that roster would bring back a discarded recovery key, passphrase or mode, and delete the secrets of
// newer members. So a member changes no wrap and no secret until it is unlocked, and its roster is as new as that of a
// leader; see ErrUnconfirmed. Even then, package vault refuses an older recovery key or passphrase.
//
// Until then, the member hands out the secrets that it has. So it may still unlock a member that was removed.
package unlock
