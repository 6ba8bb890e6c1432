package accountpb

// TicketKey is the gRPC metadata in which a file call carries the ticket of a Login.
const TicketKey = "dfs-login"
