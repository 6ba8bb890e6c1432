// Package share serves files to devices that do not run dfs: browsers, phones and apps. It has what the protocols of dfs
// serve have in common: listeners, logins, the visitors of public links, and the buffers between a client's small requests
// and the cluster's large ones.
//
//	davd       WebDAV, and the file manager for browsers (davd/page)
//	sftpd      SFTP
//	p9d        9P
//	trash      keeps what an account deletes or replaces
//	thumbnail  makes the file manager's small pictures
//	copytree   copies trees, for dfs cp and for a move across a quota's border
//
// A share is a thin client. It replies to a read only with data that it fetched after the request arrived. The nodes check
// its logins and permissions (node/accounts).
package share
