/** Limits, timeouts and defaults of lib/wire. */

const MiB = 1024 * 1024

/** Largest frame; a bigger one disconnects the peer (ZMQ_MAXMSGSIZE). */
export const FRAME_BYTES_MAX = 8 * MiB
/** Pending connections at bind; the kernel's somaxconn may cap it. */
export const LISTEN_BACKLOG = 1024
/** Levels of msgpack in a control frame; the deepest one (HELLO: map, instances, instance, origin) has 4. */
export const WIRE_DEPTH_MAX = 8
/**
 * Records in one batch: 27 times what BATCH_BYTES of the smallest records hold, so only a forged batch has
 * more.
 */
export const BATCH_RECORDS_MAX = 65_536
/**
 * Points in one batch: at 8 bytes each it still fits a frame, and a forged batch of constants decodes to 4
 * MiB.
 */
export const BATCH_POINTS_MAX = 524_288
