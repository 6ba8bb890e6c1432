# shellcheck shell=bash
# The step of story.sh for notifications from inside the unit's sandbox. The caller sets $out.

# start_webhook collects the cluster's notifications in the file messages on the desktop.
start_webhook() {
	serve_webhook
	on box1 'dfs notify add --after 2s http://desk:8080/'
	eventually on box1 'dfs notify test'
}

serve_webhook() {
	cat >"$out/run/desk/root/webhook" <<-'PERL'
		use IO::Socket::INET;
		$| = 1;
		my $server = IO::Socket::INET->new(LocalPort => 8080, Listen => 8, ReuseAddr => 1) or die;
		while (my $client = $server->accept) {
			my ($length) = do { local $/ = "\r\n\r\n"; <$client> } =~ /Content-Length: (\d+)/;
			read $client, my $body, $length;
			print "$body\n";
			print $client "HTTP/1.0 204 No Content\r\n\r\n";
		}
	PERL
	on desk 'systemd-run --unit webhook --property StandardOutput=truncate:/root/messages perl /root/webhook'
}

stop_webhook() {
	on box1 "dfs notify rm $(on box1 'dfs notify ls' | awk 'NR == 2 { print $1 }')"
	on desk 'systemctl stop webhook'
}

step_notify() {
	say "a webhook on the desktop hears of a stopped node, a lost majority, and the end of both"
	local name
	start_webhook
	on box3 'systemctl stop dfs'
	eventually on desk 'grep "node box3 does not answer" messages'
	on box1 'systemctl stop dfs && test -s /srv/dfs/notify.json'
	eventually on desk 'grep "node box2 reaches no leader" messages'
	for name in box1 box3; do on $name 'systemctl start dfs'; done
	eventually on desk 'tail -n 1 messages | grep "healthy: all"'
	stop_webhook
}
