<% session.invalidate(); %>bye
