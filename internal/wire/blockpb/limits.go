package blockpb

// NamedChunksMax bounds the chunks that one request names, as in ChunkHashesRequest.Only.
const NamedChunksMax = 1 << 16
