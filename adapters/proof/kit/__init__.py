"""What the proofs and the tools share. It shares no code with the suite, whose verdicts it has to test.

The binary unpacks this folder outside a checkout, where only `schemas` does not work. `lab/kit`, `lab/proofs/kit` and `tools/kit` are links to it.
"""
