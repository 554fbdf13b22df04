package org.apache.kafka.common.utils.internals;

/** Release 4.4 has classes here that 3.9 has in the parent package. This lets one source import both packages. */
final class Anchor {}
