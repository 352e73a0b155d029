# The protocol as models, searched to the end: see README.md.
test('model', files('check.sh'), protocol: 'tap', suite: 'model', timeout: 1200)
test('model_long', files('check.sh'), args: 'long', protocol: 'tap', suite: 'model_long', timeout: 7200)
