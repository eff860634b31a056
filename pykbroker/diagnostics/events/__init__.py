"""What a broker notes for the rules in why/: facts, without a judgement. Any layer may note them.

journal has the bounded list of one broker, and note(). Each other module has the facts about its subject.
"""
